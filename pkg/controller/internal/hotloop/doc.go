// Package hotloop decides whether one key of a queue is suspected of a hot loop, and how long a
// suspected key waits.
//
// A controller that makes progress through its own writes looks exactly like a loop, and no rule
// can tell the two apart. A wrong verdict must therefore be cheap: a suspected key is only slowed
// down, and it is tested again after every delay.
//
// A [Detector] is a state machine without a clock and without a lock. The queue creates a Detector
// for a key that is enqueued within 3 seconds after a reconcile that has written something. From
// then on, the queue tells the Detector about each event and each reconcile of that key.
//
// # Echoes
//
// An echo is an event that follows from a write of the key, and that arrives within 3 seconds
// ([EchoWindow]) of that write. There are three kinds:
//
//   - An own write is the event of a create, an update or a patch that the key has sent. The event
//     has the same resourceVersion as the response.
//   - A revert is the deletion of an object that the key has written, also if the key itself has
//     deleted the object. Another writer's change to a field that the key has changed is a revert
//     too, but only the first such change after each write.
//   - A reaction is how an object's own controller responds to a new spec, usually in the status.
//     After the key has created an object or raised its generation, any other change that keeps the
//     generation counts as a reaction.
//
// Every other event is new work, and so are a resync and a call of Add. A retry or a requeue is
// neither an echo nor new work. Two events look like own writes, but count as new work:
//
//   - The event of the first write that the Detector sees for an object. Writing one object after
//     another is progress. This does not apply if the key recreates an object after a revert.
//   - The event that matches the response to a resent patch, unless a revert came between the two
//     patches. A resent patch changes nothing, so its response has the object's current
//     resourceVersion, which another writer may have caused.
//
// # Repetitions
//
// A reconcile is a repetition if all of the following are true:
//
//  1. An own write or a revert has triggered the reconcile, and no new work has. A reaction alone
//     is not enough.
//  2. An own write counts only if the reconcile would not have run without it. If a retry or a
//     requeue is due, the reconcile might be writing merely because time has passed. A reconcile
//     that fails is exempt from this condition, so that its echoes cannot cut its backoff short.
//  3. The reconcile changes an object. A response does not tell whether it has, so the Detector
//     counts the repetition only when the event of the write arrives. If new work arrives first,
//     the repetition is not counted: a live read may have shown the reconcile that work already.
//
// # States
//
//	counting ── 20 repetitions ──► delayed ── the requeue ──► probing
//	    ▲                             ▲                        │   │
//	    │                             └───── a repetition ─────┘   │
//	    └───────────────── 3 seconds without a repetition ─────────┘
//
// While the key is counting, it is not suspected, and every event enqueues it. The count starts
// again from zero after new work, and after 3 seconds without a repetition. Time that the key spends
// waiting for a worker does not count toward those 3 seconds.
//
// While the key is delayed or probing, it is suspected. After each of its reconciles, the queue
// schedules a requeue after [Delay], which is about 2 seconds, unless an earlier requeue is already
// scheduled. A key that fails waits for its backoff if that is longer. New work enqueues the key at
// once, and does not change the state. The two states differ in what an echo does:
//
//   - While the key is delayed, echoes wait for the requeue.
//   - While the key is probing, an echo enqueues it, to test whether it still loops. Once a
//     reconcile may have been a repetition, further echoes wait for the requeue.
//
// The Detector has no timer. It notices that 3 seconds have passed at the end of the next reconcile,
// which for a probing key is usually the next requeue. A reconcile that itself takes 3 seconds or
// more ends a suspicion at once, and resets the count. A reconcile that fails without writing shows
// nothing either way, so it returns a suspected key to delayed, but at most three times in a row.
//
// # Example: a loop
//
// Each reconcile writes the current time, in nanoseconds, into the object that it watches.
//
//	reconcile  triggered by            what the Detector concludes
//	1          an edit                 There is no Detector yet.
//	2          the write of 1          This is new work, because the Detector has not seen the write.
//	3          the write of 2          This is new work, because it is the first write that it has seen.
//	4 to 23    the write before        These are own writes, so each reconcile is a repetition.
//	24         the write of 23         That event has raised the count to 20. When this reconcile
//	                                   ends, the key is delayed, and the event of its write waits.
//	25         the requeue             The reconcile was due, so it proves nothing. The key is probing.
//	26         the write of 25         This is a repetition. The key is delayed again.
//
// Two reconciles like 25 and 26 follow each delay. A batch job that advances a cursor is treated in
// the same way, and makes two steps after each delay. If reconcile 26 changes nothing, the key goes
// on probing, and one of the next two requeues ends the suspicion.
//
// # Example: a fight
//
// The key wants a ConfigMap to be red, and another controller makes it blue again each time.
//
//	event              what the Detector concludes
//	the key sets red   This is an own write. The reconcile that it triggers finds nothing to do,
//	                   which neither raises the count nor resets it.
//	blue is set        This is a revert, because the key has just changed that field. The reconcile
//	                   that it triggers sets red, and is a repetition.
//
// After 20 rounds the key is delayed, and the ConfigMap stays blue until the requeue. That reconcile
// is due, but a revert has triggered it too, so it is a repetition and the next delay follows at
// once. If a user had edited another field between any two of the 20 rounds, that would have been
// new work, and the count would have started again.
//
// # Example: a poller
//
// The key writes probedAt if that is 5 seconds old, and asks for a requeue after 5 seconds.
//
//	reconcile  triggered by      what the Detector concludes
//	1          the requeue       It writes, but no echo has triggered it.
//	2          the event of 1    It finds a recent probedAt and writes nothing.
//
// Neither is a repetition. Now the workers fall behind, and the key waits in the queue for 8
// seconds each time. The event of each write then triggers a reconcile that writes again, which
// looks like a loop. But the requeue has also come due during that wait, so the second condition
// is not met, and the key is never suspected.
//
// # Limits
//
// docs/queue.md lists the loops that this rule misses, and the healthy controllers that it
// suspects. If you find another missed loop, add it to that list instead of extending the rule.
package hotloop
