// A test for Node with a server of its own: `npm install ioredis`, then `node --test session.test.js`.
'use strict';
const assert = require('node:assert');
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const { createInterface } = require('node:readline');
const { after, before, beforeEach, describe, it } = require('node:test');
const Redis = require('ioredis');

describe('sessions', () => {
  let server, redis;

  before(async () => {
    // With --stop-with-stdin the server also ends if this process is killed.
    server = spawn('miniredis', ['--test', '--frozen', '--stop-with-stdin'], { stdio: ['pipe', 'pipe', 'inherit'] });
    const [url] = await once(createInterface(server.stdout), 'line');
    redis = new Redis(url);
  });

  beforeEach(() => redis.flushall());

  after(async () => {
    redis.disconnect();
    server.stdin.end();
    await once(server, 'exit');
  });

  it('end after half an hour', async () => {
    await redis.set('session', 'ann', 'EX', 1800);
    await redis.call('CLOCK', 'ADVANCE', 1799);
    assert.strictEqual(await redis.ttl('session'), 1);
    await redis.call('CLOCK', 'ADVANCE', 2);
    assert.strictEqual(await redis.get('session'), null);
  });

  it('can be read again after an error', async () => {
    await redis.set('session', 'ann');
    await redis.call('FAULT', 'ADD', 'ERROR', 'ERR out of order', 'COMMAND', 'GET');
    await assert.rejects(redis.get('session'), /out of order/);
    assert.strictEqual(await redis.get('session'), 'ann');
  });
});
