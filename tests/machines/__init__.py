"""Plain tests on the machines of the simulation: whole servers, with simulated time, disks and network.

A coroutine with the argument `site` is such a test.  Its only other arguments are those of `parametrize`.

    from simulation.process import End

    async def test_a_write_survives_a_power_cut(site):
        server = await site.start(appendonly="yes", appendfsync="always")
        await server.run("SET k v")
        server.kill(End.POWER)
        await server.boot()
        assert await server.run("GET k") == b"v"

servers.py has what it can use.  The simulation replaces clocks and system calls for good, so each test gets a process
of its own (plugin.py).  It may change constants and classes of the server without restoring them.
"""
