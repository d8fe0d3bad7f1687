// This module sends the requests to the controller's debug endpoints.

import {kind} from './address.js'

// timeout is in milliseconds. It exceeds the time for which debug/explain waits for the API server.
const timeout = 7000

// send returns the body of the response. If the request fails, send throws an Error whose message
// is meant for the user.
async function send(method, endpoint, parameters) {
  const url = `debug/${endpoint}?` + new URLSearchParams({kind, format: 'json', ...parameters})
  let response, body
  try {
    response = await fetch(url, {method, signal: AbortSignal.timeout(timeout)})
    body = await response.text()
  } catch {
    throw new Error('The controller does not respond. Check the controller and the port-forward.')
  }
  if (!response.ok) throw new Error(`The response has the status ${response.status}: ${body.trim()}`)
  return body
}

export const getPipeline = async filter => JSON.parse(await send('GET', 'pipeline', filter))
export const getExplanation = async key => JSON.parse(await send('GET', 'explain', {key}))
export const enqueue = key => send('POST', 'run', {key})

// poll calls update again and again while the page is visible, with a pause of the given
// milliseconds after each call. It returns a function that ends the current or the next pause.
// The calls never overlap, so responses cannot overtake each other.
export function poll(update, pause) {
  let wake
  async function repeat() {
    const woken = new Promise(resolve => wake = resolve)
    try {
      if (!document.hidden) await update()
    } finally {
      Promise.race([woken, new Promise(resolve => setTimeout(resolve, pause))]).then(repeat)
    }
  }
  repeat()
  return () => wake()
}
