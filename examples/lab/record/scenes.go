package main

import (
	"net/http"
	"time"

	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
)

const simulatedOutage = "A proxy injects the status 503. The workqueue runs on a simulated clock, so no one waits for its delays."

// scripts lists the scenes in the order of the page. lessons_test.go states what each of them must
// show.
var scripts = []script{
	{scene{ID: "change", Title: "One change"}, oneChange},
	{scene{ID: "start", Title: "A start"}, start},
	{scene{ID: "queued", Title: "While queued"}, changesWhileQueued},
	{scene{ID: "processing", Title: "While processing"}, changeWhileProcessing},
	{scene{ID: "backoff", Title: "During a backoff", Note: simulatedOutage}, changeDuringBackoff},
	{scene{ID: "resync", Title: "A resync", Note: "The resync period is shortened. Real periods are minutes or hours."}, resync},
	{scene{ID: "relist", Title: "A relist", Note: "A proxy injects the status 410, and holds back the relist."}, relist},
	{scene{ID: "own-write", Title: "Your own write"}, readBeforeOwnWrite},
	undecodableScript, silentWatchScript, longBackoffScript,
}

func oneChange(r *recorder) {
	p := r.newPipeline("web")
	p.startConverged()
	r.step("This small controller keeps the status of each Foo, a custom resource, equal to its spec, " +
		"and the Foo named web already matches.")
	p.scale("web", 2)
	r.step("A user changes the spec, so the API server gives web a new resourceVersion (rv) and sends the whole object on the open watch.")
	p.reflector.run("event")
	r.step("The Reflector, which runs the watch, appends the event to a first-in, first-out queue, where it is called a delta.")
	p.informer.run("Pop")
	r.step("The informer pops the oldest delta from the FIFO.")
	p.informer.run("store")
	r.step("The informer first updates the Indexer, or cache, which is the controller's copy of all Foos in memory.")
	r.ask("The informer now calls the handler's UpdateFunc. What does that put into the workqueue?", "Only the key lab/web",
		"The new version of web", "The difference between the two versions", "Only the key lab/web")
	p.informer.run("Add")
	r.step("The handler enqueues only the key, namespace/name, which means “look at this object again”, and the dirty set notes that.")
	p.worker1.run("Get")
	r.step("A worker gets the key, which leaves the queue and the dirty set, and enters the processing set.")
	p.worker1.run("read")
	r.step("The worker reconciles: it reads web from the cache, without a request, and finds that the status differs from the spec.")
	p.worker1.run("write")
	r.step("The worker writes the status to the API server, and not to the cache, so its own write comes back as an event.")
	p.worker1.run("Forget", "Done")
	r.step("The worker calls Done, which removes the key from the processing set.")
	p.deliver()
	r.step("The event for the status takes the same way to the cache and the handler, which enqueues the key again.")
	p.worker1.run("Get", "read")
	r.step("This time the worker finds the status equal to the spec, and writes nothing.")
	p.worker1.run("Forget", "Done")
	r.step("No write means no further event, so web has converged.")
}

func start(r *recorder) {
	p := r.newPipeline("db", "mail", "web")
	r.step("The controller is not running, so its cache is empty, and nothing watches the three Foos.")
	p.scale("web", 2)
	r.step("A user changes web, and no one receives the event.")
	p.delete("mail")
	r.step("A user also deletes mail.")
	r.ask("The controller starts now. Which keys will it reconcile?", "db and web", "Only web", "mail and web", "db and web", "All three")
	p.start()
	p.applyList()
	r.step("The Reflector lists what exists now, so db and web each get a delta whether they changed or not, and mail gets none.")
	p.drainFIFO()
	r.step("The informer calls AddFunc for both Foos, however old they are, because they are new to the cache.")
	r.step("The cache has synced, so WaitForCacheSync would now let the workers start. That wait matters with a second cache: " +
		"a worker would take an empty cache of Pods to mean that a Foo has no Pods.")
	p.worker1.run("Get", "read")
	p.worker2.run("Get", "read")
	r.step("Each worker compares the current status with the current spec, so the missed event for web does not matter.")
	p.worker1.finish()
	p.worker2.finish()
	p.settle()
	r.step("web has converged, but the controller never learns that mail was deleted, because mail had no finalizer (see Terms below).")
}

func changesWhileQueued(r *recorder) {
	p := r.newPipeline("web")
	p.startConverged()
	p.scale("web", 2)
	p.deliver()
	r.step("A user has changed web, and its key waits in the queue, because the recording holds both workers back.")
	p.scale("web", 3)
	p.scale("web", 4)
	r.step("Two more changes arrive on the watch.")
	p.reflector.run("event", "event")
	r.step("The FIFO keeps every delta, in order.")
	r.ask("The handler will add lab/web two more times. How many times is the key in the queue then?",
		"Once", "Once", "Twice", "Three times")
	p.drainFIFO()
	r.step("Add does nothing for a key that is already in the dirty set, so the key is in the queue only once.")
	p.worker1.run("Get", "read")
	r.step("The worker reads the latest version, which is why the queue holds keys: a queued object would be out of date by now.")
	p.worker1.finish()
	r.step("One reconcile has handled three changes, and it has never seen the values 2 and 3.")
}

func changeWhileProcessing(r *recorder) {
	p := r.newPipeline("web")
	p.startConverged()
	p.scale("web", 2)
	p.deliver()
	p.worker1.run("Get", "read", "write")
	r.step("Worker 1 has written the status 2, but has not called Done yet, so the key is still in the processing set.")
	p.scale("web", 3)
	r.step("A user changes web again, and worker 2 is idle.")
	r.ask("The handler will add lab/web. Does worker 2 get the key?", "No, the key waits until worker 1 is done",
		"Yes, at once", "No, the key waits until worker 1 is done", "No, the change is dropped")
	p.deliver()
	r.step("A key that is being processed enters the dirty set but not the queue, so two workers never reconcile one object at once.")
	p.worker1.run("Forget", "Done")
	r.step("Done finds the key in the dirty set and puts it into the queue, so the change is not lost.")
	p.worker2.run("Get", "read")
	r.step("Now any worker can get the key, and it reads the latest version.")
	p.worker2.finish()
	p.settle()
	r.step("After this reconcile, and one more for its write, web has converged at 3.")
}

// failWrites makes each write of the controller fail until lift is called.
func (p *pipeline) failWrites() (lift func()) {
	return p.proxy.Add(faultproxy.Rule{Method: http.MethodPut, Status: http.StatusServiceUnavailable})
}

func changeDuringBackoff(r *recorder) {
	p := r.newPipeline("web")
	p.startConverged()
	lift := p.failWrites()
	p.scale("web", 2)
	p.deliver()
	p.worker1.run("Get", "read", "write")
	r.step("A user has changed web, but the write of the status fails.")
	p.worker1.run("AddRateLimited")
	r.step("The worker requeues the key, and the rate limiter delays it by 5 ms.")
	p.worker1.run("Done")
	p.endDelay("web")
	r.step("When the delay ends, the workqueue adds the key as a handler would.")
	p.worker1.finish()
	for range 12 {
		p.endDelay("web")
		p.worker1.finish()
	}
	r.step("The delay doubles with each failure, which is called backoff, and after 14 failures it is 41 seconds.")
	lift()
	p.scale("web", 3)
	r.step("Writes succeed again, and a user changes web.")
	r.ask("The key is delayed for 41 more seconds. When is the change reconciled?", "At once", "At once", "In 41 seconds", "In 82 seconds")
	p.deliver()
	r.step("The handler's Add ignores the backoff and queues the key at once, while the delayed key keeps waiting too.")
	p.worker1.run("Get", "read", "write", "Forget")
	r.step("The write succeeds, and Forget resets the count of failures, but it does not cancel the delayed key.")
	p.worker1.run("Done")
	p.settle()
	p.endDelay("web")
	p.worker1.run("Get", "read")
	r.step("41 seconds later, the delayed key causes one more reconcile, which finds nothing to do.")
}

func resync(r *recorder) {
	p := r.newPipeline("web")
	p.resyncPeriod = time.Millisecond
	p.startConverged()
	lift := p.freezeWatches(faultproxy.Rule{})
	p.scale("web", 2)
	r.step("A user has changed web, but a proxy holds back the event, so the cache is stale.")
	r.ask("An informer can resync periodically, and does so now. Will that bring the spec 2 into the cache?", "No", "Yes", "No")
	p.resyncTimer.run("Resync")
	r.step("A resync sends no request: it only copies each object of the cache into the FIFO, as a delta of the type Sync.")
	p.drainFIFO()
	r.step("The informer calls UpdateFunc with the same object as the old and the new version, and the handler enqueues the key.")
	p.worker1.run("Get", "read")
	r.step("The worker reads the same stale version, so a resync can make up for a lost key or end a backoff, but cannot repair a cache.")
	p.worker1.finish()
	lift()
	p.waitForEvents()
	p.settle()
	r.step("Only a watch or a new list brings news from the API server, and here the proxy has finally let the event through.")
}

func relist(r *recorder) {
	p := r.newPipeline("db", "web")
	p.startConverged()
	r.step("The cache holds two Foos, and the Reflector has listed once.")
	release := p.proxy.Add(faultproxy.Rule{Match: func(r *http.Request) bool { return !faultproxy.IsWatch(r) }, Freeze: true})
	p.proxy.ExpireWatches("/foos")
	p.waitForWatchStatus("410 Expired")
	p.reportReflector("receives an error event")
	r.step("The watch ends with the status 410, which means that the API server no longer has the history from which it could continue.")
	p.isWatchBroken = true
	p.scale("db", 2)
	r.step("While no watch is open, a user changes db.")
	p.delete("db")
	r.step("The user then deletes db.")
	r.ask("The Reflector will now list again, which is called a relist. What does the FIFO get for db?",
		"A deletion with the last cached version",
		"Nothing", "A deletion with the final version", "A deletion with the last cached version")
	release()
	p.applyList()
	r.step("db is in the cache but not in the list, so it gets a tombstone with its key and its last cached version, " +
		"which lacks the final spec 2.")
	p.informer.run("Pop", "store")
	r.step("Unlike a resync, a relist asks the API server, so it repairs the cache.")
	p.informer.run("Add")
	r.step("DeleteFunc receives the tombstone, a DeletedFinalStateUnknown, instead of a Foo, and this helper takes the key from either.")
	p.drainFIFO()
	r.step("web is in both the cache and the list, so the informer calls UpdateFunc, although web has not changed.")
	p.worker1.run("Get", "read")
	r.step("The worker does not find db in the cache, which is how a reconcile learns of a deletion.")
}

func readBeforeOwnWrite(r *recorder) {
	p := r.newPipeline("web")
	p.startConverged()
	p.scale("web", 2)
	p.deliver()
	p.worker1.run("Get")
	p.scale("web", 3)
	p.deliver()
	p.worker1.run("read")
	r.step("A second change has arrived just after worker 1 got the key, so the key is both processing and dirty.")
	p.worker1.run("write")
	r.step("The worker writes the status 3, and the event for that write is still on the watch.")
	p.worker1.run("Forget", "Done", "Get")
	r.step("The key was dirty, so the worker gets it again at once.")
	r.ask("The worker has just written the status 3. Which status does it read now?", "1", "1", "3")
	p.worker1.run("read")
	r.step("The event for the write has not reached the cache yet, so the worker reads the version from before its own write.")
	p.worker1.run("write")
	r.step("The worker repeats the write, but that carries the old resourceVersion, so the API server rejects it with 409 Conflict.")
	p.worker1.run("AddRateLimited", "Done")
	p.deliver()
	r.step("The event arrives, and the handler enqueues the key.")
	p.worker1.run("Get", "read")
	r.step("Now the worker sees its write, and the repetition did no harm, " +
		"but creating a Pod with a generated name twice would have made two.")
}
