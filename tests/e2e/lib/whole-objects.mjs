// Forwards each connection from a Unix socket to a local TCP port, and removes the parameter "fields" from its requests.
// A response with selected fields omits required members, which OpenAPI cannot express. Prism therefore validates the whole objects.
//
// usage: node whole-objects.mjs SOCKET PORT
import { connect, createServer } from 'node:net'

const [path, port] = process.argv.slice(2)
createServer((client) => {
  const server = connect(Number(port), '127.0.0.1')
  client.on('data', (data) => server.write(data.toString('latin1').replace(/^(GET \S*)[?&]fields=[^ &]* /, '$1 '), 'latin1'))
  client.on('close', () => server.destroy()).on('error', () => {})
  server.on('error', () => client.destroy()).pipe(client)
}).listen({ path, readableAll: true, writableAll: true })
