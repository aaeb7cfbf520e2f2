local function talks_to(peer) return { net_mbps = 900, tags = { peer = peer } } end

test("a VM joins its peer", function()
    given("three-hosts"):with{ vms = { vm1 = talks_to("vm5") } }:run()
    expect.move("vm1"):to("h3")
end)

test("of two mutual peers, one moves", function()
    given("three-hosts"):with{ vms = { vm1 = talks_to("vm5"), vm5 = talks_to("vm1") } }:run()
    expect.moves(1)
end)
