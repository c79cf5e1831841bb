/** Waiting for locks, elections and barriers, and giving up. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import * as q from "quorate";
import { ENDPOINTS, scenario, until, Way } from "./agents.js";

const [FIRST = "", ...OTHERS] = ENDPOINTS;

/** Fails if a promise takes `ms` milliseconds or more. */
async function within<T>(ms: number, work: Promise<T>): Promise<T> {
  const begun = performance.now();
  const result = await work;
  const took = performance.now() - begun;
  assert(took < ms, `it took ${took} ms`);
  return result;
}

/** Repeats a wait with longer timeouts until it fails with NotGranted. */
async function notGranted(wait: (timeoutMs: number) => Promise<unknown>): Promise<q.NotGranted> {
  for (let timeoutMs = 300; ; timeoutMs *= 2) {
    const error = await wait(timeoutMs).then(
      () => assert.fail("it was granted"),
      (error: unknown) => error,
    );
    if (error instanceof q.NotGranted) return error;
    // Agents of a busy machine may take longer.
    assert(error instanceof q.DeadlineExceeded && timeoutMs < 10_000, String(error));
  }
}

/** A critical section that detects a second user. */
class Section {
  #inside = 0;
  entered = 0;

  readonly work = async () => {
    this.entered += 1;
    this.#inside += 1;
    assert.equal(this.#inside, 1, "one at a time");
    await sleep(20);
    this.#inside -= 1;
  };
}

scenario("who gives up waiting for a lock never gets it", async (client) => {
  await using holder = await client.openSession();
  await using session = await client.openSession();
  const held = holder.lock("ts/wait/lock");
  const lock = session.lock("ts/wait/lock");
  const isQueued = async (waiting: number) => (await client.locks.get("ts/wait/lock")).waiting === waiting;
  await held.acquire();
  const error = await notGranted((timeoutMs) => lock.acquire({ timeoutMs }));
  assert(error instanceof q.DeadlineExceeded, "which programs look for that know no other one");
  assert.equal(error.path, "ts/wait/lock");
  assert.equal(error.message, `lock "ts/wait/lock" was not granted within ${error.limitMs} ms: others have it`);
  assert(await isQueued(0), "the session has left the queue");
  await lock.release();
  await assert.rejects(lock.release(), q.NameNotHeld, "only once is that no error");
  await assert.rejects(lock.acquire({ timeoutMs: 0 }), q.NotGranted);
  const stop = new AbortController();
  const stopped = assert.rejects(lock.acquire({ signal: stop.signal }), RangeError);
  await until(() => isQueued(1), "it waits");
  stop.abort(new RangeError("enough"));
  await stopped;
  await until(() => isQueued(0), "and so it has when it is told to stop");
  const released = assert.rejects(lock.acquire(), q.NameNotHeld);
  await until(() => isQueued(1), "it waits");
  await lock.release();
  await released;
  await notGranted((timeoutMs) => lock.run(() => {}, { timeoutMs }));
  await notGranted((timeoutMs) => lock.acquire({ timeoutMs, keepPlace: true }));
  assert(await isQueued(1), "unless it is to keep its place");
  await held.release();
  assert(await lock.acquire({ timeoutMs: 0 }), "which the same call takes up again");
  await lock.release();
  const leaving = new AbortController();
  await lock.run(() => leaving.abort(), { signal: leaving.signal });
  assert.equal((await client.locks.get("ts/wait/lock")).holderCount, 0, "it is released whatever the signal says");
});

scenario("who gives up standing for an election never leads", async (client) => {
  await using holder = await client.openSession();
  await using session = await client.openSession();
  const leader = holder.election("ts/wait/election", "one");
  const election = session.election("ts/wait/election", "two");
  await leader.campaign();
  await notGranted((timeoutMs) => election.campaign({ timeoutMs }));
  await assert.rejects(election.campaign({ signal: AbortSignal.timeout(300) }), { name: "TimeoutError" });
  await leader.resign();
  assert.equal(await client.elections.leader("ts/wait/election"), undefined);
  await leader.campaign();
  await notGranted((timeoutMs) => election.campaign({ timeoutMs, keepPlace: true }));
  await leader.resign();
  await until(
    async () => (await client.elections.leader("ts/wait/election"))?.sessionId === session.id,
    "it has led on",
  );
  await election.resign();
});

scenario("who gives up waiting at a barrier is not counted", async (client) => {
  await using one = await client.openSession();
  await using two = await client.openSession();
  const [first, second] = [one, two].map((session) => session.barrier("ts/wait/gate", { count: 2 }));
  assert(first && second);
  await notGranted((timeoutMs) => first.enter({ timeoutMs }));
  await assert.rejects(first.enter({ signal: AbortSignal.timeout(300) }), { name: "TimeoutError" });
  await first.leave();
  // The other session has left the barrier.
  await notGranted((timeoutMs) => second.enter({ timeoutMs }));
  const [a, b] = await Promise.all([first.enter(), second.enter()]);
  assert.equal(a, b);
});

scenario("a barrier gathers values, names who is inside, and is broken by a failure", async (client) => {
  await using one = await client.openSession();
  await using two = await client.openSession();
  const plan = { least: 2, most: 3, lastCallMs: 100, double: true };
  const [first, second] = [one.barrier("ts/wait/meet", plan), two.barrier("ts/wait/meet", plan)];
  const [a, b] = await Promise.all([
    first.meet({ participant: "one", value: "a" }),
    second.meet({ participant: "two", value: "b" }),
  ]);
  const values = a.values.map((value) => new TextDecoder().decode(value));
  assert.deepEqual([values[a.rank ?? -1], values[b.rank ?? -1]], ["a", "b"]);
  assert.match((await notGranted((timeoutMs) => first.leave({ timeoutMs }))).message, /still inside: two$/);
  await Promise.all([first.leave(), second.leave()]);
  const failed = assert.rejects(
    second.run(() => Promise.reject(new RangeError()), { participant: "two" }),
    RangeError,
  );
  await assert.rejects(
    first.run(() => failed, { participant: "one" }),
    (error) => {
      assert(error instanceof q.BarrierBroken);
      assert.deepEqual([error.metadata.why, error.metadata.participant], ["aborted", "two"]);
      assert.match(error.message, /failed with RangeError/);
      return true;
    },
  );
});

scenario("a session holds an exclusive lock once at a time", async (client) => {
  await using session = await client.openSession();
  const [one, two] = [session.lock("ts/turns"), session.lock("ts/turns")];
  const token = await one.acquire();
  assert.deepEqual(await one.acquire(), token, "who holds it gets its token again");
  assert.equal(await two.tryAcquire(), undefined);
  await assert.rejects(two.acquire({ timeoutMs: 50 }), q.NotGranted);
  await assert.rejects(two.release(), q.NameNotHeld);
  assert(one.isValid() && !two.isValid());
  const next = two.acquire();
  await one.release();
  assert(q.compareTokens(await next, token) > 0);
  assert(!one.isValid() && two.isValid());
  const section = new Section();
  const locks = [one, one, two, one, session.lock("ts/turns")];
  const all = locks.map((lock) => lock.run(section.work));
  await two.release();
  await Promise.all(all);
  assert.equal(section.entered, 5);
  const counted = [1, 2].map(() => session.lock("ts/turns/counted", { mode: "counted", limit: 2 }).run(section.work));
  await Promise.all(counted);
  const election = session.election("ts/turns/election");
  const terms = [election, election, session.election("ts/turns/election")].map((one) => one.run(section.work));
  await Promise.all(terms);
});

scenario("who shares a lock within a session does not release it for the others", async (client) => {
  await using session = await client.openSession();
  await using other = await client.openSession();
  const [one, two] = [1, 2].map(() => session.lock("ts/shared", { mode: "shared" }));
  assert(one && two);
  assert.deepEqual(await one.acquire(), await two.acquire());
  const exclusive = session.lock("ts/shared").acquire();
  await one.release();
  assert(!one.isValid() && two.isValid());
  assert.equal(await other.lock("ts/shared").tryAcquire(), undefined, "it is still held");
  await two.release();
  assert(await exclusive, "the last one has released it");
});

scenario("a closed session ends at once all that waits in it", async (client) => {
  await using holder = await client.openSession();
  await holder.lock("ts/closing").acquire();
  const session = await client.openSession();
  const lock = session.lock("ts/closing");
  const waiting = [lock.acquire(), session.lock("ts/closing").acquire()].map((one) =>
    assert.rejects(one, q.SessionEnded),
  );
  await until(async () => (await client.locks.get("ts/closing")).waiting === 1, "one waits there, one here");
  const closing = session.close();
  await Promise.all([...waiting, closing, session.close()]);
  await within(50, assert.rejects(lock.acquire(), q.SessionEnded));
  await assert.rejects(client.sessions.get(session.id), q.SessionEnded);
});

scenario("the error that ends a block is the one that is thrown", async (client) => {
  const block = async () => {
    await using session = await client.openSession();
    await using lock = session.lock("ts/block");
    await lock.acquire();
    await client.call((stubs, how) => stubs.sessions.closeSession({ session: session.token }, how));
    await session.bind("ts/block/name");
  };
  await assert.rejects(block, q.SessionEnded);
  const cutOff = async () => {
    const other = new q.Client(ENDPOINTS);
    await using session = await other.openSession();
    await using lock = session.lock("ts/block");
    await lock.acquire();
    await other.close();
    throw new RangeError("wrong");
  };
  await assert.rejects(cutOff, RangeError);
  const unaware = async () => {
    await using session = await client.openSession();
    await using lock = session.lock("ts/block/unaware");
    await lock.acquire();
    await client.call((stubs, how) => stubs.sessions.closeSession({ session: session.token }, how));
  };
  await assert.rejects(unaware, q.SessionEnded, "who does not know that the lock was lost is told");
});

scenario("a call that waits leaves an agent that is silent", async (direct) => {
  await using way = new Way(FIRST);
  await using client = new q.Client([await way.open(), ...OTHERS]);
  await using session = await client.openSession();
  await using holder = await direct.openSession();
  const held = holder.lock("ts/silent/held");
  await held.acquire();
  const waiting = session.lock("ts/silent/held").acquire();
  await until(async () => (await direct.locks.get("ts/silent/held")).waiting === 1, "it waits");
  await way.whileHeldUp(async () => {
    await within(6000, session.lock("ts/silent/free").acquire());
    await held.release();
    await within(6000, waiting);
  });
});

scenario("a request that an agent was too late with has no effect", async (direct) => {
  await using way = new Way(FIRST);
  await using client = new q.Client([await way.open(), ...OTHERS]);
  await using session = await client.openSession();
  const isSilence = (error: unknown) => error instanceof q.DeadlineExceeded && !(error instanceof q.NotGranted);
  await way.whileHeldUp(async () => {
    const lock = session.lock("ts/late/lock").acquire({ timeoutMs: 300 });
    const election = session.election("ts/late/election").campaign({ timeoutMs: 300 });
    await within(4000, Promise.all([assert.rejects(lock, isSilence), assert.rejects(election, isSilence)]));
  });
  // An answer to this client shows that the agent has executed the late requests.
  await using same = new q.Client([FIRST]);
  for (let time = 0; time < 10; time++) await same.names.get("ts/late/lock");
  assert.equal((await direct.locks.get("ts/late/lock")).holderCount, 0);
  assert.equal(await direct.elections.leader("ts/late/election"), undefined);
});

scenario("what no agent could be told is given up when one answers again", async (direct) => {
  await using way = new Way(FIRST);
  await using client = new q.Client([await way.open()]);
  await using holder = await direct.openSession();
  await using session = await client.openSession({ ttlMs: 60_000 });
  const [held, lock] = [holder, session].map((one) => one.lock("ts/alone"));
  assert(held && lock);
  const isQueued = async (waiting: number) => (await direct.locks.get("ts/alone")).waiting === waiting;
  await held.acquire();
  const waiting = lock.acquire({ timeoutMs: 1000 });
  await until(() => isQueued(1), "it waits");
  const next = await way.whileHeldUp(async () => {
    await within(4000, assert.rejects(waiting, { name: "DeadlineExceeded" }));
    assert(await isQueued(1), "no agent knows yet that it has given up");
    return [lock.acquire({ timeoutMs: 20_000 })];
  });
  await held.release();
  await next[0];
  await lock.release();
  assert.equal((await direct.locks.get("ts/alone")).holderCount, 0);
});

scenario("a value that is too large is refused, and the client works on", async (client) => {
  await using session = await client.openSession();
  const large = "x".repeat(15_000_000);
  await assert.rejects(session.bind("ts/large", large), q.BadRequest);
  await assert.rejects(session.lock("ts/large", { value: large }).acquire(), q.BadRequest);
  await assert.rejects(session.bind("ts/large", large.slice(0, 1_000_000)), q.LimitReached);
  await session.bind("ts/large", large.slice(0, 65_536));
});
