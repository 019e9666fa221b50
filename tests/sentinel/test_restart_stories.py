"""Seeded stories of restarts: a failover takes a server with every write if one runs, and none that predates all."""

from random import Random

import pytest

LOG = {"appendonly": "yes", "appendfsync": "always"}


def has_log(server):
    return server.settings.get("appendonly") == "yes"


class Story:
    """Two or three servers and a sentinel.  Each write adds a key."""

    def __init__(self, site, seed):
        self.site, self.random = site, Random(seed)
        #: The servers that have been in step with the present primary.
        self.followers = set()
        #: Whether the sentinel has restarted since the last failover.
        self.has_forgotten = False

    async def begin(self):
        self.primary = await self.site.start(**LOG)
        self.servers = [self.primary]
        for _ in range(self.random.choice([1, 2])):
            files = self.random.choice([LOG, LOG, {"save": "3600 1"}])
            self.servers.append(await self.site.start_replica(self.primary, **files))
        self.sentinel = await self.site.start_sentinel(self.primary)
        await self.sentinel.run("SENTINEL SET m down-after-milliseconds 2500")
        await self.write()

    def replicas(self):
        return [each for each in self.servers if each is not self.primary]

    def note_followers(self):
        self.followers |= {
            each
            for each in self.replicas()
            if each.is_ready
            and each.figure("replica_has_synced") == "1"
            and each.figure("master_host") == self.primary.host
        }

    async def pause(self):
        await self.site.sleep(self.random.choice([0, 0, 0.3, 2, 12]))

    async def write(self):
        await self.primary.run(f"SET {self.random.getrandbits(64)} v")
        await self.site.sleep(0.01)

    async def end(self, server):
        self.note_followers()
        self.has_forgotten |= server is self.sentinel
        if server.is_up and self.random.random() < 0.7:
            server.kill()
        elif server.is_up:
            await server.stop("SHUTDOWN NOW")

    async def boot(self, server):
        """With the role that its file has."""
        if not server.is_up:
            server._write_configuration = lambda: None
            await server.boot()

    async def step(self):
        match self.random.choice(["write", "write", "end", "end", "boot", "sentinel", "primary", "rewrite", "cut"]):
            case "write":
                await self.write()
            case "end":
                await self.end(self.random.choice(self.replicas()))
            case "boot":
                await self.boot(self.random.choice(self.replicas()))
            case "sentinel":
                await self.end(self.sentinel)
                await self.sentinel.boot()
            case "primary":
                await self.site.sleep(1.2)  # the sentinel hears of the last write
                await self.end(self.primary)
                await self.boot(self.primary)
            case "cut":
                with self.site.cut(self.random.choice(self.replicas()), self.primary):
                    await self.write()
                    await self.pause()
            case "rewrite":
                if (server := self.random.choice(self.servers)).is_up:
                    await server.reply("BGREWRITEAOF" if has_log(server) else "BGSAVE")
        await self.pause()

    async def fail_over(self):
        """False if it has lost writes, so that two servers may each have some that the other lacks."""
        keys = set(await self.primary.run("KEYS *"))
        await self.site.sleep(2.2 if all(map(has_log, self.servers)) else 11)  # the sentinel hears of the last write
        await self.end(self.primary)
        for server in self.replicas():
            if self.random.random() < 0.5:
                await self.end(server)
        if self.random.random() < 0.3:
            await self.end(self.sentinel)
            await self.sentinel.boot()
        for server in self.replicas():
            await self.boot(server)
        complete = [each for each in self.replicas() if keys and set(await each.run("KEYS *")) == keys]
        log = len(self.site.world.story)
        await self.site.sleep(20)
        chosen = [text for _, _, text in self.site.world.story[log:] if "+switch-master" in text]
        if not chosen:
            assert not complete
            await self.boot(self.primary)
        else:
            is_logged = has_log(self.primary)
            self.primary = next(each for each in self.servers if each.host == chosen[-1].split()[-2])
            assert self.primary in complete or not complete
            # After its restart, a sentinel knows only of former primaries that they have missed a failover.
            is_known = not self.has_forgotten or self.primary.figure("replica_has_led") == "1"
            assert self.primary in complete or self.primary in self.followers or not (is_logged and is_known)
            self.followers, self.has_forgotten = set(), False
        await self.pause()
        return not chosen or self.primary in complete


@pytest.mark.medium
@pytest.mark.parametrize("seed", [*range(12), 19, 33])
async def test_a_failover_keeps_the_logged_writes_and_is_not_refused_needlessly(site, seed):
    story = Story(site, seed)
    await story.begin()
    for _ in range(3):
        for _ in range(story.random.randrange(6)):
            await story.step()
        if not await story.fail_over():
            break
