// This module draws the stages, from the API server to the writes, and the worker time.

import {$, drawRows} from './dom.js'
import {between, duration, keyOf, number, withoutGroup} from './format.js'
import {animate, drawRails, priorities} from './rails.js'

// drawStages draws a response of debug/pipeline.
export function drawStages({Watches, Others, Queue, Recent, Now}, selectedKey) {
  const watches = mergeNamespaces(Watches ?? []), outcomes = Recent ?? []
  drawOtherCaches(mergeNamespaces(Others ?? []))
  drawWatches(watches, Now)
  drawQueue(Queue, Now)
  drawWorkers(Queue, Now)
  drawWrites(outcomes)
  drawUsage(Queue.Usage)
  drawRails(watches.map(watchStyle), Queue.Workers)
  animate(watches, outcomes, Date.parse(Now), selectedKey)
}

// mergeNamespaces combines the per-namespace watches of each resource and cluster into one entry.
function mergeNamespaces(watches) {
  const all = {}
  for (const watch of watches) {
    const merged = all[watch.Resource + ' ' + watch.Cluster] ||= {...watch, Objects: 0}
    merged.Objects += watch.Objects
    merged.Error ||= watch.Error
    merged.Syncing ||= watch.Syncing
    merged.Lag = Math.max(merged.Lag, watch.Lag)
    if (watch.LastWatchActivity < merged.LastWatchActivity) merged.LastWatchActivity = watch.LastWatchActivity
  }
  return Object.values(all)
}

const watchStyle = watch => watch.Error ? 'broken' : ''

function cacheName({Resource, Cluster}) {
  return withoutGroup(Resource) + (Cluster ? ' in ' + Cluster : '')
}

// drawOtherCaches lists the caches that this controller does not require, stale caches first.
function drawOtherCaches(watches) {
  $('#other-caches').hidden = watches.length == 0
  watches.sort((a, b) => !a.Error - !b.Error || cacheName(a).localeCompare(cacheName(b)))
  drawRows('#other-caches div', watches.map(w => ({style: watchStyle(w), cells: [cacheName(w), w.Error ? 'stale' : number(w.Objects)]})))
}

function watchActivity(watch, now) {
  if (watch.NotInstalled && !watch.Error) return 'not installed'
  if (watch.Syncing && !watch.Error) return 'syncing'
  const lagSeconds = Math.floor(watch.Lag / 1e9)
  if (lagSeconds > 0) return `≥${lagSeconds}s behind`
  return watch.Error ? 'stale' : between(now, watch.LastWatchActivity) + ' ago'
}

function drawWatches(watches, now) {
  drawRows('#api div', watches.map(w => ({cells: [cacheName(w)]})))
  drawRows('#watch div', watches.map(w => ({style: watchStyle(w), cells: [watchActivity(w, now)]})))
  drawRows('#cache div', watches.map(w => ({cells: [number(w.Objects)]})))
}

const entriesIn = (queue, entryState) => (queue.Entries || []).filter(entry => entry.State == entryState)

function drawQueue(queue, now) {
  const queued = priorities.map(priority => {
    const keys = entriesIn(queue, 'Queued').filter(entry => entry.Priority == priority).map(keyOf)
    return {key: keys[0], cells: [priority, keys.slice(0, 3).join(', '), number(queue.Count[priority])]}
  })
  const delayed = entriesIn(queue, 'Delayed').slice(0, 3).map(entry => {
    return {style: 'retrying', key: keyOf(entry), cells: [keyOf(entry), 'in ' + between(now, entry.Due)]}
  })
  drawRows('#queue div', queued.concat(delayed))
}

function drawWorkers(queue, now) {
  const processing = entriesIn(queue, 'Processing')
  drawRows('#worker div', Array.from({length: queue.Workers}, (_, n) => {
    const running = processing[n]
    if (running) return {style: 'progressing', key: keyOf(running), cells: [keyOf(running), between(now, running.Since)]}
    return {style: 'unknown', cells: ['idle', '']}
  }))
}

// drawWrites draws the latest writes, such as "PATCH deployments/web 200".
function drawWrites(outcomes) {
  const rows = outcomes.flatMap(outcome => (outcome.Writes || []).map(write => {
    const hasSucceeded = / 2..$/.test(write)
    return {style: hasSucceeded ? '' : 'blocked', key: keyOf(outcome), cells: [write]}
  }))
  drawRows('#status div', rows.reverse().slice(0, 4))
}

// drawUsage lists the namespaces and the keys that recently used the most worker time.
function drawUsage(usage) {
  const cells = consumer => [consumer.Name, `${consumer.Percent} % · ${duration(consumer.Time)}`]
  $('#usage').hidden = !usage.Total
  $('#usage h2').textContent = `Worker time in the last ${duration(usage.Period)}`
  drawRows('#namespaces', (usage.Namespaces || []).map(consumer => ({cells: cells(consumer)})))
  drawRows('#keys', (usage.Keys || []).map(consumer => ({key: consumer.Name, cells: cells(consumer)})))
}
