// Receivers of notices, for tests/e2e/cluster/41-notices.sh: node receivers.mjs FOLDER
// What is posted to /NAME becomes a line of FOLDER/NAME, a mail one of FOLDER/mail. /hangs never answers, /down fails while
// FOLDER/is-down exists. FOLDER/ports has the two ports, on loopback.
import { appendFileSync, existsSync, writeFileSync } from 'node:fs'
import { createServer as createHttp } from 'node:http'
import { createServer } from 'node:net'
import { createInterface } from 'node:readline'

const folder = process.argv[2]

const web = createHttp({ requestTimeout: 0 }, async (request, response) => {
  const parts = []
  for await (const part of request) parts.push(part)
  const name = request.url.split(/[/?]/)[1] || 'root'
  if (name === 'hangs') return
  if (name === 'down' && existsSync(`${folder}/is-down`)) response.statusCode = 503
  else appendFileSync(`${folder}/${name}`, `${Buffer.concat(parts)}\n`)
  response.end('ok')
})

const mail = createServer((socket) => {
  let lines = null
  socket.on('error', () => {})
  socket.write('220 here\r\n')
  createInterface({ input: socket, crlfDelay: Infinity }).on('line', (line) => {
    if (lines && line !== '.') return lines.push(line)
    if (lines) appendFileSync(`${folder}/mail`, `${JSON.stringify(lines.join('\n').replaceAll('=\n', ''))}\n`)
    lines = line === 'DATA' ? [] : null
    socket.write(line === 'DATA' ? '354 go on\r\n' : line === 'QUIT' ? '221 bye\r\n' : '250 ok\r\n')
  })
})

for (const server of [web, mail]) await new Promise((listens) => server.listen(0, '127.0.0.1', listens))
writeFileSync(`${folder}/ports`, `${web.address().port} ${mail.address().port}\n`)
