// Package hotloop detects hot loops. In a hot loop, each reconcile of a key changes an object, and
// the event for that change triggers the next reconcile. The package decides whether a key is
// suspected of a hot loop, and how long a suspected key is delayed.
//
// A controller that makes progress through its own writes looks exactly like a hot loop, and no
// rule can tell the two apart. A false positive must therefore do little harm. A suspected key is
// only slowed down, and it is tested again after every delay.
//
// A [Detector] is a state machine for one key. It does not read the clock and is not safe for
// concurrent use. The queue creates a Detector when a key is enqueued within 3 seconds after a
// reconcile that wrote something. From then on, the queue reports each event and each reconcile of
// that key to the Detector. In this package, "the key writes" means that a reconcile of the key
// writes.
//
// # Echoes
//
// An echo is an event that results from a write of the key and arrives within 3 seconds
// ([EchoWindow]) of that write. There are three kinds of echoes:
//
//   - An own write is the event for a create, update or patch that the key sent. The event has the
//     same resourceVersion as the API server's response.
//   - A revert is an event that undoes a write of the key. Either another client changes a field
//     that the key changed, or an object that the key wrote is deleted. For a field, only the first
//     such change after each write counts. A deletion counts even if the key itself deleted the
//     object.
//   - A spec response is the reaction of another controller to a spec that the key wrote. For
//     example, the Deployment controller updates the status of a new Deployment. After the key
//     creates an object or raises its generation, any other change that keeps the generation counts
//     as a spec response.
//
// Every other event counts as new work. Resyncs and calls of Queue.Add also count as new work. A
// retry or a requeue is neither an echo nor new work. Two kinds of events look like own writes, but
// count as new work:
//
//   - The event for the first write to an object that the Detector sees. A key that writes one
//     object after another is making progress. This exception does not apply if the key recreates
//     an object after a revert.
//   - The event that matches the response to a patch, if the key sent the same patch twice with no
//     revert in between. The second patch changes nothing. Its response contains the object's
//     current resourceVersion, which might come from another client's write.
//
// # Iterations
//
// The Detector counts the iterations of a possible loop. A reconcile counts as an iteration if all
// of the following conditions are true:
//
//  1. The reconcile was triggered by an own write or a revert, and not by any new work. A spec
//     response alone is not enough.
//  2. If the trigger was an own write, no retry or requeue was due. A reconcile that was due would
//     have run anyway, and might write only because time has passed. This condition does not apply
//     to a reconcile that fails, so that its echoes cannot shorten its backoff. It does apply if
//     the error asks for a delay, because package retryhold then makes the echoes wait. A key
//     that is already suspected does not rely on that, since its echoes might not be recognized.
//  3. The reconcile changes an object. The response to a write does not show whether the object
//     changed, so the iteration stays pending until the event for the write arrives. If new work
//     arrives first, the iteration is not counted. The reconcile might already have seen that new
//     work by reading from the API server.
//
// # States
//
//	notSuspected ── 20 iterations ──► delayed ── the requeue ──► probing
//	     ▲                               ▲                        │   │
//	     │                               └───── an iteration ─────┘   │
//	     └────────────────── 3 seconds without an iteration ──────────┘
//
// While the key is not suspected, every event enqueues it. The count of iterations is reset to zero
// after new work, and after 3 seconds without an iteration. Time that the key spends waiting for a
// worker does not count toward those 3 seconds.
//
// The key is suspected in the states delayed and probing. After each reconcile of a suspected key,
// the queue schedules a requeue after [Delay] (about 2 seconds), unless an earlier requeue is
// already scheduled. If the reconcile fails, the key waits for the delay or for its backoff,
// whichever is longer. New work enqueues the key immediately and does not change the state. The two
// states differ in how they handle echoes:
//
//   - In the state delayed, echoes do not enqueue the key. The key waits for the requeue.
//   - In the state probing, an echo enqueues the key, to test whether the loop continues. As soon
//     as an iteration is pending, further echoes no longer enqueue the key.
//
// The Detector has no timer. It notices that 3 seconds have passed only at the end of the next
// reconcile. For a probing key, that is usually the reconcile for the next requeue. If a reconcile
// itself takes 3 seconds or more, the key is no longer suspected and the count is reset. A
// reconcile that fails without writing does not show whether the loop continues. It returns a
// suspected key to the state delayed, up to three times in a row.
//
// # Example: a controller that triggers itself
//
// Each reconcile writes the current time, in nanoseconds, into the object that it watches.
//
//	reconcile  triggered by        conclusion
//	1          a user's edit       There is no Detector yet.
//	2          the write of 1      New work, because the Detector did not see the write.
//	3          the write of 2      New work, because it is the first write that the Detector saw.
//	4 to 23    the previous write  Own writes, so each reconcile is an iteration.
//	24         the write of 23     That event raised the count to 20. After this reconcile, the
//	                               key is delayed, and the event for its write is deferred.
//	25         the requeue         Not an iteration, because it was due. The key is now probing.
//	26         the write of 25     An iteration. The key is delayed again.
//
// Each delay is followed by two reconciles like 25 and 26. A batch job that advances a cursor is
// treated the same way, so it makes two steps after each delay. If reconcile 26 changes nothing,
// the key stays in the state probing. One of the next two requeues then ends the suspicion.
//
// # Example: a conflict between two controllers
//
// The key sets the color in a ConfigMap to red, and another controller always changes it back to
// blue.
//
//	event                  conclusion
//	the color becomes red  An own write. It triggers a reconcile that finds nothing to do,
//	                       which neither raises nor resets the count.
//	it becomes blue again  A revert, because the key just changed that field. It triggers a
//	                       reconcile that sets red again, which is an iteration.
//
// After 20 rounds the key is delayed, and the ConfigMap stays blue until the requeue. The reconcile
// for that requeue was also triggered by a revert. It therefore counts as an iteration even though
// it was due, and the next delay starts immediately. If a user edits another field during the first
// 20 rounds, the edit counts as new work and resets the count.
//
// # Example: a controller that polls
//
// The reconcile updates the field probedAt if its value is 5 seconds old, and requests a requeue
// after 5 seconds.
//
//	reconcile  triggered by    conclusion
//	1          the requeue     It writes, but it was not triggered by an echo.
//	2          the write of 1  It finds a recent probedAt and writes nothing.
//
// Neither reconcile is an iteration. Now suppose that the workers fall behind, and the key waits in
// the queue for 8 seconds each time. The event for each write then triggers a reconcile that writes
// again, which looks like a loop. However, the requeue also becomes due during that wait. The
// second condition for an iteration is therefore not met, and the key is never suspected.
//
// # Limits
//
// Two healthy patterns can look like two controllers that keep overwriting each other's changes:
//
//   - A tool requests a refresh with an annotation, and the controller removes the annotation. If
//     the tool does this every 2 seconds or more often, the key is suspected, and each refresh can
//     be about 2 seconds late. Set DisableLoopDetection, or record the completed refresh in the
//     status instead of removing the annotation.
//   - Each reconcile sends a patch that changes nothing, while another client edits the object at a
//     steady rate. The response to the patch contains the other client's edit, so the queue can
//     mistake that edit for the reconcile's own write. The key is then suspected, and the edits are
//     reconciled late until they stop. To avoid this, skip the patch if the cached object already
//     has the desired values, as child.Set.Apply does.
//
// docs/reference/queue.md lists the most common loops that these rules miss. If you find another
// undetected loop, add it to the following list instead of extending the rules:
//
//   - Events that are not echoes keep resetting the count.
//   - The reconcile sends the same patch each time, but the object still changes. For example, a
//     webhook adds a timestamp.
//   - The reconcile only deletes objects, or it writes more than 1,000 objects.
//   - Two controllers keep overwriting each other's changes, and two event handlers enqueue the
//     same key for each event.
//   - The cache lacks the field that changes. The Detector can then also mistake an unrelated
//     change for an echo.
//
// A loop is detected only part of the time if the delivery of an event or the wait for a worker
// takes longer than the delay. The same is true for a slow conflict between two controllers, while
// users also edit the object. A loop that writes many objects in rotation is detected, but is
// slowed down less.
package hotloop
