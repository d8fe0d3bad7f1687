// This module reads and writes the page's address, ?kind=KIND&find=TEXT&verdict=VERDICT#KEY.
// A copy of the address shows the same list and the same object in another browser.

const query = new URLSearchParams(location.search)

export const kind = query.get('kind') ?? ''

export const initialFilter = {
  find: query.get('find') ?? '',
  verdict: query.get('verdict') ?? '',
  offset: 0,
}

// linkTo returns the link that selects the object with the given key.
export const linkTo = key => '#' + key.split('/').map(encodeURIComponent).join('/')

// keyIn returns the key that a location or a link selects, or '' if it is malformed.
export function keyIn({hash}) {
  try {
    return decodeURIComponent(hash.slice(1))
  } catch {
    return ''
  }
}

// wasAutomatic reports whether the page itself has put the key into the address, before a reload.
export const wasAutomatic = () => history.state?.isAutomatic ?? false

// writeAddress replaces the address, without a new entry in the browser's history.
export function writeAddress({filter: {find, verdict}, selection: {key, isAutomatic}}) {
  const address = new URL(location)
  address.search = new URLSearchParams(Object.entries({kind, find, verdict}).filter(([, v]) => v))
  address.hash = key && linkTo(key)
  history.replaceState({isAutomatic}, '', address)
}
