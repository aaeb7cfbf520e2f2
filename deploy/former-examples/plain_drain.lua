-- A test fixture. Do not copy it: it is installed only because earlier releases installed it.
-- A minimal drain. Its test shows a should rule that keeps VMs without the tag gpu off the GPU hosts, unless the
-- drain would fail otherwise.
local P = policy { name = "plain_drain", api = 1, goal = "drain", class = "drain" }
function P.sources(c) return c.hosts:where{ state = "draining" } end
function P.trigger(c) return #P.sources(c) > 0, #P.sources(c) .. " hosts are draining" end
return P
