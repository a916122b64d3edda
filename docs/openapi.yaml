# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The HTTP API on port 8091. tests/openapi holds it against the router and against running servers: a route, a right, a
# status or a key that only one side has fails there. http_api.md has the rules for all routes; openapi_admin.yaml
# has port 8084.
openapi: 3.1.0
info:
  title: Almanac metadata server
  version: 0.13.0
  license: {name: Apache-2.0, identifier: Apache-2.0}
  description: |
    Metadata of a clustered InfluxDB 1.x, replicated by Raft.

    `x-right` says what a route takes where authentication is on: `none` (also without credentials), `authenticated`
    (any user), `admin` (an admin user or the cluster token) or `internal` (the cluster token). Any other value names a
    permission, such as `manage-shard` for ManageShard: the route takes an admin, the cluster token, or a user who holds
    that permission cluster-wide. With authentication off every route is open, except that `add-remove-node-here` admits
    only callers on the same machine.

    With the request header `X-Almanac-Relay: 1`, a follower does not respond with 307. It sends the request to the leader,
    with the caller's credentials, and returns the leader's response with `X-Almanac-Relayed-To: host:port`. If that fails,
    it responds with 503, and `Almanac-Error` is `unknown-outcome` if a change was sent, and otherwise `not-done`. A server
    relays at most 128 requests at once, each for 2 minutes (25 hours for the routes that wait for a shard job) and with
    a response of up to 256 MiB. Data nodes always get the redirect.

    A follower catches up with the leader before it lists users, roles or events. If it cannot, its response has the header
    `Almanac-Stale: true`.

    Paths that are not here get a plain 404, methods other than GET and POST a plain 400, both before anything else.
servers:
  - url: "{scheme}://{address}"
    variables:
      scheme: {default: http, enum: [http, https]}
      address: {default: "localhost:8091"}
security: [&credentials {bearer: []}, &basic {basic: []}, &query {user: [], password: []}]

paths:
  /execute:
    post:
      operationId: execute
      summary: One serialised command, answered once it is committed and applied.
      x-right: authenticated
      description: A user who is no admin needs the permission of the command (403 otherwise).
      requestBody:
        required: true
        content:
          application/octet-stream: {schema: {$ref: "#/components/schemas/Command"}}
      responses:
        "200":
          description: The command was committed. If the Response has an Error, the command was rejected, and that is final.
          headers: &answered
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
            Request-Id: {$ref: "#/components/headers/RequestId"}
            Influxdb-Metaindex: {$ref: "#/components/headers/Metaindex"}
            X-Influxdb-Version: {$ref: "#/components/headers/Version"}
            Almanac-Group: {$ref: "#/components/headers/Group"}
            Almanac-Members: {$ref: "#/components/headers/Members"}
          content:
            application/octet-stream: {schema: {$ref: "#/components/schemas/CommandResponse"}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "500": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /:
    get:
      operationId: snapshot
      summary: The metadata, held until their Index is greater than `index`.
      x-right: authenticated
      parameters:
        - {name: index, in: query, required: true, schema: {type: integer, minimum: 0}, example: 0}
        - name: consistent
          in: query
          description: >-
            With `true`, the read is linearizable: it includes every command that was acknowledged before it. Followers redirect
            it. A leader without a quorum responds with 503, never with stale data. A value other than `true` or `false` gets 400.
          schema: {type: boolean, default: false}
        - name: delta
          in: query
          description: The Index and digest of the caller's version, to get only the change; `rejected` after a delta that failed.
          schema: {type: string, pattern: "^([0-9]+-[0-9]+|rejected)$"}
          example: rejected
        - name: wait
          in: query
          description: Milliseconds after which the poll ends with 204.
          schema: {type: integer, minimum: 0, maximum: 60000}
          example: 3000
      responses:
        "204":
          description: No change within `wait`.
          headers:
            <<: *answered
            Almanac-Stale: {description: "`true`: the server has no leader", schema: {const: "true"}}
        "226":
          description: The change since the version named in `delta`, redacted like the state.
          headers: *answered
          content:
            application/octet-stream:
              schema: {type: string, contentMediaType: application/protobuf, description: Delta of proto/.}
        "200":
          description: The state. Hashes of passwords, and credentials in the URLs of subscriptions, for the cluster itself only.
          headers:
            <<: *answered
            Almanac-Stale: {description: "`true`: no leader was heard of since the start", schema: {const: "true"}}
          content:
            application/octet-stream: {schema: {$ref: "#/components/schemas/State"}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/PlainError"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "500": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /lease:
    get:
      operationId: lease
      summary: Takes or renews a lease.
      description: >-
        The lease `continuous_querier` needs an admin or the cluster token. A lease has one holder at a time. It expires by
        cluster time, which ignores changes to wall clocks. Each grant lasts at least `lease-duration` from its request, and an
        election can prolong it; only `continuous_querier` can move earlier. `expiration` in the response is for display. The
        header `Almanac-Fencing-Token` rises with each new holder and stays the same on renewal, so a resource can reject a stale
        holder. A removed node gets no lease, and node id 0 does not get `continuous_querier`. Both are refused with 400.
      x-right: authenticated
      parameters:
        - {name: name, in: query, required: true, schema: {type: string}, example: nightly_job}
        - {name: nodeid, in: query, required: true, schema: {type: integer, minimum: 0}, example: 4}
      responses:
        "200":
          description: Granted.
          headers: &leased
            <<: *answered
            Almanac-Fencing-Token:
              description: The log index of the grant; it rises with each new holder and stays in renewals.
              schema: {type: integer}
          content: &lease {text/plain: {schema: {$ref: "#/components/schemas/Lease"}}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/PlainError"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "409":
          description: Another node holds it, or continuous queries are paused. The body is the current lease.
          headers: *leased
          content: *lease
        "500": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /leases:
    get:
      operationId: leases
      summary: All leases, also those that have run out.
      x-right: authenticated
      responses:
        "200":
          description: By name.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/Leases"}}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /meta-nodes:
    get:
      operationId: metaNodes
      summary: The role, state and lag of each meta server.
      x-right: authenticated
      responses:
        "200":
          description: From the leader, or from this server if it knows none.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/MetaNodeStates"}}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /databases:
    get:
      operationId: databases
      summary: 50 databases with up to 100 retention policies each, those with unhealthy shards first.
      x-right: authenticated
      parameters:
        - {name: search, in: query, description: A part of the name., schema: {type: string}, example: D}
        - {name: order, in: query, description: "`size` puts the largest first.", schema: {enum: [health, size], default: health}, example: size}
        - &offset {name: offset, in: query, schema: {type: integer, minimum: 0}, example: 0}
      responses:
        "200":
          description: One page.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/DatabasePage"}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /shard-map:
    get:
      operationId: shardMap
      summary: Counts the shards of a retention policy by owner, in columns of consecutive groups.
      x-right: authenticated
      parameters:
        - &mapDatabase {name: database, in: query, required: true, schema: {type: string}, example: db}
        - &mapPolicy {name: policy, in: query, description: The default policy if absent., schema: {type: string}, example: rp}
        - &mapFirst {name: first, in: query, description: The earliest start of a group in Unix nanoseconds., schema: {type: integer}, example: 0}
        - &mapLast {name: last, in: query, description: The latest start., schema: {type: integer}}
        - {name: columns, in: query, description: At most 200., schema: {type: integer, minimum: 1, default: 48}}
      responses:
        "200":
          description: As this server sees it.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/ShardMap"}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "404": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /shard-map/cell:
    get:
      operationId: shardMapCell
      summary: 10 shards that one node owns, receives or removes in a range of time, the least healthy first.
      x-right: authenticated
      parameters:
        - *mapDatabase
        - *mapPolicy
        - *mapFirst
        - *mapLast
        - {name: node, in: query, description: The owner's id; 0 selects ownerless shards., schema: {type: integer}, example: 4}
        - *offset
      responses:
        "200":
          description: One page.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/ShardMapCell"}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "404": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /events:
    get:
      operationId: events
      summary: One page of the history of changes, oldest first.
      description: >-
        A follower first catches up with the leader, for at most 3 seconds. Without a leader, it responds from its own copy.
      x-right: monitor
      parameters:
        - {name: since, in: query, description: A duration before now or an RFC 3339 time., schema: {type: string}, example: 24h}
        - {name: database, in: query, schema: {type: string}, example: db}
        - {name: action, in: query, description: "One action, or the part before its period.", schema: {type: string}, example: database}
        - {name: after, in: query, description: Only events with a higher id., schema: {type: integer}, example: 0}
        - {name: before, in: query, description: "The newest events with a lower id, at once. `more` then tells of earlier ones.", schema: {type: integer}}
        - {name: limit, in: query, description: "From 1 to 1000; the default is 100.", schema: {type: integer}, example: 10}
        - {name: wait, in: query, description: How long to wait for a match; at most 60s., schema: {type: string}, example: 1s}
      responses:
        "200":
          description: Pass `next` as `after` to continue, on any server. `more` is true if the page is full and later events exist.
          headers: &caught-up
            <<: *answered
            Almanac-Stale: {description: "`true`: no leader has confirmed this state", schema: {const: "true"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Events"}}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "409": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /ping:
    get:
      operationId: ping
      summary: Checks that the server responds, and names the leader.
      x-right: none
      security: [{}, *credentials, *basic, *query]
      parameters:
        - {name: all, in: query, description: "With any value, asks all meta nodes, and responds with 500 if one is down or disagrees.", schema: {type: string}}
        - name: Almanac-Ping
          in: header
          description: Without it, an empty server holds the request at first, and responds with 503 until it has been re-admitted.
          schema: {enum: [alive]}
      responses:
        "200":
          description: The leader's Raft address; empty where none is known.
          headers: *answered
          content: {text/plain: {schema: {type: string}}}
        "204": {description: To callers without credentials where authentication is on., headers: *answered}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "500": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /status:
    get:
      operationId: status
      summary: This server's addresses, its peers and the leader.
      x-right: authenticated
      responses:
        "200":
          description: Now.
          headers:
            <<: *answered
            Almanac-Feature-Level:
              description: The highest feature level that this server supports.
              required: true
              schema: {type: integer}
          content: {application/json: {schema: {$ref: "#/components/schemas/Status"}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /peers:
    get:
      operationId: peers
      summary: Raft addresses of the voters.
      x-right: authenticated
      responses:
        "200":
          description: null without a leader.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/Peers"}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /show-cluster:
    get:
      operationId: showCluster
      summary: Data and meta nodes.
      x-right: authenticated
      responses:
        "200":
          description: Lists are null where there are none, and without a leader.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/ShownCluster"}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /debug/state:
    get:
      operationId: debugState
      summary: Index, term, digests, members and removals as this server holds them.
      x-right: authenticated
      parameters:
        - name: consistent
          in: query
          description: After a read barrier, on the leader only.
          schema: {type: boolean, default: false}
      responses:
        "200":
          description: Equal `applied`, equal `digest`. Both digests are zeros for a user who is not an admin.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/DebugState"}}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /join:
    post:
      operationId: join
      summary: Adds the server that answers at `addr`.
      description: >-
        If `group` is a group id, a server outside that group responds with 503. If it is `any`, only a server that is in no
        cluster responds with 503.
      x-right: add-remove-node
      requestBody: &addr
        required: true
        content:
          application/x-www-form-urlencoded:
            schema: {type: object, required: [addr], properties: {addr: {type: string}, group: {type: string}}}
      responses:
        "200":
          description: It is a member.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/MetaNode"}}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "409": {$ref: "#/components/responses/Error"}
        "500": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /enlist:
    post:
      operationId: enlist
      summary: One step of a join, between servers.
      x-right: internal
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Enlistment"}}}
      responses: &done
        "204":
          description: Done.
          headers:
            <<: *answered
            Almanac-Warning: {description: What was left undone and why., schema: {type: string}}
            Almanac-Notice: {description: "Of /remove-data: how many shards were dropped or reassigned.", schema: {type: string}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "409": {$ref: "#/components/responses/Error"}
        "500": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /transfer-leader:
    post:
      operationId: transferLeader
      summary: Makes the voter `addr`, or the most advanced voter, the leader.
      x-right: admin
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties: {addr: {type: string, description: "HTTP address; without it, the most up-to-date voter"}}
      responses:
        "200":
          description: The new leader serves requests.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/Leader"}}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "404":
          $ref: "#/components/responses/Error"
          description: >-
            `addr` is not a voter.
        "409":
          $ref: "#/components/responses/Error"
          description: That voter is down, or is being removed.
        "500": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /leave:
    post:
      operationId: leave
      summary: This server leaves the cluster.
      x-right: add-remove-node
      responses: *done
  /remove:
    post:
      operationId: remove
      summary: Takes a server out of the cluster.
      description: >-
        A leader that is being removed first transfers its leadership, and then relays the new leader's response. A follower
        relays a request to remove the leader too, even without `X-Almanac-Relay`.
      x-right: add-remove-node
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [httpAddr]
              properties:
                httpAddr: {type: string}
                force: {type: boolean, description: Also if it does not answer.}
                request: {type: string, maxLength: 64, description: "A name that makes retries safe: a finished removal with that name returns 204 again. The last 16 names are remembered."}
                raftId: {type: integer, description: "Of a server that leaves: this member, wherever it is on record by now."}
      responses:
        <<: *done
        "204":
          description: The server is out of Raft and the metadata. Read `Almanac-Warning`, if it is present.
          headers:
            <<: *answered
            Almanac-Warning: {description: What else there is to know., schema: {type: string}}
        "409":
          $ref: "#/components/responses/Error"
          description: >-
            Nothing has changed. With `refused: ..`, no live majority would remain, and `force` does not help; start the other
            servers, or see docs/recovery.md#recover-from-a-lost-quorum. With `Meta node <addr> could not be connected ..`, the
            server does not respond as that member; start it, or send `force=true`.
        "500":
          $ref: "#/components/responses/Error"
          description: >-
            With `node not found: <addr>`, there is no such server.
        "503":
          $ref: "#/components/responses/Unavailable"
          description: There is no leader, or the outcome is unknown. Retry; a recorded removal continues by itself.
  /remove-meta:
    get: &removeMeta
      operationId: removeMetaByGet
      summary: This server deletes its Raft state, if the cluster confirms that it is no member.
      x-right: add-remove-node-here
      responses:
        "200":
          description: Deleted, also before.
          headers: *answered
          content: {text/plain: {schema: {const: OK}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "409": {$ref: "#/components/responses/Error"}
        "500": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Unavailable"}
    post:
      <<: *removeMeta
      operationId: removeMeta
  /confirm-removal:
    post:
      operationId: confirmRemoval
      summary: "Between servers: is this member out, and does a quorum know it durably?"
      x-right: internal
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/RemovalQuestion"}}}
      responses:
        "204": {description: It is out., headers: *answered}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "409": {$ref: "#/components/responses/Error"}
        "410": {$ref: "#/components/responses/Error"}
        "500": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /candidacy:
    get:
      operationId: reportCandidacy
      summary: "Between servers: whether this voter could take over from a tie-breaker."
      x-right: internal
      parameters:
        - {name: voters, in: query, description: Raft ids to probe., example: "1,2", schema: {type: string}}
      responses:
        "200":
          description: The result of the probes.
          headers: *answered
          content:
            application/json:
              schema:
                type: object
                required: [willing, reaches]
                properties:
                  willing: {type: boolean, description: It is neither a tie-breaker nor stopping.}
                  reaches: {type: object, description: By raft id., additionalProperties: {type: boolean}}
                additionalProperties: false
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /polls:
    get:
      operationId: reportPolls
      summary: "Between servers: how many data nodes poll this server, by the Index that they have."
      description: The server responds when its counts differ from `known`, or after half a second.
      x-right: internal
      parameters:
        - {name: known, in: query, description: The previous response., example: "18:2,17:1", schema: {type: string}}
      responses:
        "200":
          description: Up to 32 pairs of an Index and a number of nodes, the highest Index first.
          headers: *answered
          content: {text/plain: {schema: {type: string}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /expect-data:
    post:
      operationId: expectData
      summary: "Between servers: the caller in Almanac-Origin is adding this data node, so its event names that caller."
      x-right: internal
      parameters:
        - {name: addr, in: query, description: The node's TCP address., schema: {type: string}}
      responses:
        "204": {description: "Remembered for a minute; a registered node is watched instead.", headers: *answered}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /announce:
    post:
      operationId: announce
      summary: Where a node listens and which version it runs, and what it has heard of others.
      description: Announcing a data node needs an admin or the cluster token.
      x-right: authenticated
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Announcement"}}}
      responses:
        "204": {description: Heard., headers: *answered}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /readdress:
    post:
      operationId: readdress
      summary: Reports a member's new addresses to another server.
      x-right: internal
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Readdressing"}}}
      responses:
        "200":
          description: The group's members.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/Members"}}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "409": {$ref: "#/components/responses/Error"}
        "500": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /show-shards:
    get:
      operationId: showShards
      summary: Every shard that is neither deleted nor expired, with its owners.
      x-right: authenticated
      parameters:
        - name: verbose
          in: query
          description: Asks the data nodes for state and size.
          schema: {type: boolean, default: false}
          example: true
        - name: failures
          in: query
          description: With `verbose`, the `err` of an owner that listed no shards gives the cause instead of `not found`.
          schema: {type: boolean, default: false}
        - name: db
          in: query
          description: Only this database; 400 if it does not exist.
          schema: {type: string}
        - name: rp
          in: query
          description: Only retention policies of this name; 400 if `db` has none, or without `db` if no database has one.
          schema: {type: string}
        - name: node
          in: query
          description: Only the shards of the data node with this id or TCP address; 400 if there is no such node.
          schema: {type: string}
      responses:
        "200":
          description: If there is none, `[]` with a filter and null without. A list of more than 256 KiB is sent in chunks, without compression.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/Shards"}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /data-nodes:
    get:
      operationId: dataNodes
      summary: The state, labels, shard count and bytes of each data node.
      x-right: authenticated
      parameters:
        - name: refresh
          in: query
          description: Asks every data node first, instead of using what this server saw last.
          schema: {type: boolean, default: false}
          example: true
      responses:
        "200":
          description: As this server sees it.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/DataNodeStates"}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /dry-run:
    get:
      operationId: dryRun
      summary: What the command would find now. Asks the data nodes and changes nothing.
      x-right: authenticated
      parameters:
        - {name: command, in: query, required: true, schema: {enum: [copy-shard, remove-shard, remove-data, truncate-shards]}, example: remove-data}
        - {name: src, in: query, description: TCP address of the source or of the node to remove., schema: {type: string}}
        - {name: dest, in: query, schema: {type: string}}
        - {name: shard, in: query, schema: {type: integer}}
        - {name: force, in: query, schema: {type: boolean, default: false}}
        - {name: delay, in: query, description: For truncate-shards., schema: {type: string}}
        - {name: db, in: query, description: For truncate-shards., schema: {type: string}}
      responses:
        "200":
          description: Also if the command would be refused.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/DryRun"}}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /workload:
    get:
      operationId: workload
      summary: The data nodes' workload in the last hour, oldest first, from the leader's memory.
      x-right: authenticated
      responses:
        "200":
          description: From the leader.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/WorkloadHistory"}}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /usage:
    get:
      operationId: usage
      summary: The size, write rate and series of each database, the largest first.
      x-right: authenticated
      parameters:
        - {name: limit, in: query, description: The most databases to list; all if absent., schema: {type: integer, minimum: 1}, example: 10}
        - {name: refresh, in: query, description: Lists every data node's shards first., schema: {type: boolean, default: false}, example: true}
      responses:
        "200":
          description: From the leader.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/Usage"}}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /shard-health:
    get:
      operationId: shardHealth
      summary: Counts of under-replicated, unavailable and ownerless shards, and up to 10,000 of them.
      x-right: authenticated
      parameters:
        - name: refresh
          in: query
          description: Asks every data node first, instead of using what this server saw last.
          schema: {type: boolean, default: false}
          example: true
        - name: files
          in: query
          description: Adds the key `files`.
          schema: {type: boolean, default: false}
          example: true
        - name: verdicts
          in: query
          description: Adds the key `verdicts`. A follower redirects such a request to the leader.
          schema: {type: boolean, default: false}
          example: true
        - name: losses
          in: query
          description: >-
            First examines the data nodes that have just returned, and adds to `lost` the losses that are not recorded yet.
            Adds the key `given-up`.
            A follower redirects such a request to the leader.
          schema: {type: boolean, default: false}
          example: true
      responses:
        "200":
          description: As this server sees it.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/ShardHealth"}}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /data-ready:
    get:
      operationId: dataReady
      summary: Should this data node get clients? A follower asks the leader; only 409 means no.
      x-right: none
      security: [{}, *credentials, *basic, *query]
      parameters:
        - name: node
          in: query
          required: true
          description: The data node's TCP address, HTTP address or id.
          schema: {type: string, minLength: 1, maxLength: 300}
          example: "4"
        - name: relayed
          in: query
          description: Set by a follower that asks the leader; such a request is not passed on.
          schema: {type: boolean, default: false}
      responses:
        "200":
          description: It should, or no leader has decided.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/DataReady"}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "409":
          description: It should not.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/DataReady"}}}
        "503": {$ref: "#/components/responses/Unavailable"}
  /read-verdict:
    get:
      operationId: readVerdict
      summary: Which reads a data node's gateway should refuse. The leader holds one request for each node, for at most 5 s.
      x-right: internal
      parameters:
        - {name: node, in: query, required: true, description: The data node's TCP address or id., schema: {type: string}, example: "4"}
        - name: start
          in: query
          required: true
          description: The value of the header `Almanac-Gateway`, which the gateway adds to the node's responses.
          schema: {type: integer, minimum: 0}
          example: 1
        - {name: known, in: query, description: The leader waits while the verdict has this id., schema: {type: string}}
        - name: down-only
          in: query
          description: Responds at once, with an empty `id` and only the members that are down. The other parameters may then be omitted.
          schema: {type: boolean}
      responses:
        "200":
          description: Refuse a request that has a shard of `behind`, and only shards of `covered`.
          headers: *answered
          content:
            application/json:
              schema:
                type: object
                required: [id, behind, covered]
                properties:
                  id: {type: string}
                  behind: {type: array, items: {type: integer}}
                  covered: {type: array, items: {type: integer}}
                  changing:
                    type: array
                    items: {type: integer}
                    description: The shards of `covered` that the node does not own, or whose other fit owners are all leaving. Ask again before you refuse one.
                  down-servers: {type: array, items: {type: string}, description: The HTTP addresses of the servers that are down.}
                  down-data-nodes: {type: array, items: {type: string}, description: The TCP addresses of the data nodes that are down.}
                  dropped: {type: array, items: {type: string}, description: 'The databases of which the node still has dropped shards, in hexadecimal.'}
                  deletes-recorded: {type: boolean, description: The deletes of the header `Almanac-Unordered-Deletes` are committed.}
                  recorded-damage: {type: array, items: {type: integer}, description: The shards of the header `Almanac-Damaged-Writes` that are committed.}
                  routes:
                    type: object
                    description: >-
                      Only for a request with the header `Almanac-Routes`. It has only its `id` if that is the header's value. Otherwise it
                      also lists the `nodes`, the `databases` with their owners and homes, the `monitors`, who hold that permission,
                      and whether the leader `drives-deletes`.
                additionalProperties: false
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /delete:
    post:
      operationId: runDelete
      summary: "Between a gateway and the leader: runs a client's DELETE or DROP, if that gateway confirms the request."
      x-right: internal
      parameters:
        - {name: node, in: query, required: true, description: The TCP address or id of the client's data node., schema: {type: string}, example: "4"}
        - {name: request, in: query, required: true, description: The gateway's id of the request., schema: {type: integer, minimum: 1}, example: 1}
        - {name: db, in: query, description: The request's database., schema: {type: string}}
        - {name: statement, in: query, description: One statement without parameters., schema: {type: string}}
        - {name: user, in: query, description: For the event., schema: {type: string}}
        - {name: address, in: query, description: For the event., schema: {type: string}}
      responses:
        "200":
          description: After `obstacle` and `wait`, nothing has happened. After `pass`, the gateway gives the statement to its node.
          headers: *answered
          content:
            application/json:
              schema:
                type: object
                required: [outcome, error]
                properties:
                  outcome: {type: string, enum: [done, failed, obstacle, wait, pass]}
                  error: {type: string}
                additionalProperties: false
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /add-data:
    post:
      operationId: addData
      summary: The data node at TCP address `addr` joins, or is attached again.
      description: >-
        Any server accepts this request. It sends the data node the list of servers, with the leader first. A registered node
        keeps its id.
      x-right: add-remove-node
      requestBody: *addr
      responses: &dataNode
        "200":
          description: It is a data node of the cluster.
          headers:
            <<: *answered
            Almanac-Warning: {description: "It was registered before, and does not answer.", schema: {type: string}}
          content: {application/json: {schema: {$ref: "#/components/schemas/DataNode"}}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "409": {$ref: "#/components/responses/Error"}
        "500": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /remove-data:
    post:
      operationId: removeData
      summary: The data node at TCP address `addr` leaves once its copies are merged into the other owners. 409 if points would be lost.
      description: >-
        If the removal leaves the node's files in place, the header `Almanac-Warning` says why. `Almanac-Notice` counts the shards
        that were dropped or reassigned for lack of an owner. If any of them had no owner even before the removal, that text is
        part of `Almanac-Warning` instead.
      x-right: add-remove-node
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [addr]
              properties:
                addr: {type: string}
                force: {type: boolean, description: Skips the checks and the merge; the node is not told to leave.}
      responses: *done
  /update-data:
    post:
      operationId: updateData
      summary: Moves a data node's id from `oldAddr` to `newAddr`.
      x-right: add-remove-node
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [oldAddr, newAddr]
              properties: {oldAddr: {type: string}, newAddr: {type: string}}
      responses: *dataNode
  /copy-shard:
    post:
      operationId: copyShard
      summary: Copies a shard from one data node to another; returns when the copy is there.
      description: >-
        It runs a shard job, and responds when that has ended. It responds with 409 while another job works on the shard. If the
        job is paused, or waits 15 seconds for a leader or for a data node that is down or hung, the response is 500 with the
        job's id, and the job remains.
      x-right: copy-shard
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [src, dest, shard]
              properties: {src: {type: string}, dest: {type: string}, shard: {type: integer, minimum: 1}}
      responses: *done
  /remove-shard:
    post:
      operationId: removeShard
      summary: Takes a shard's copy from a data node. 409 with `force=false` where it is the last.
      description: >-
        It runs a shard job, and responds as `/copy-shard` does. It also responds with 409 while a data node is down, and if the
        source is hung. With `force=false` and other owners, the server updates the metadata first, provided that the data node
        responds. If the deletion then fails, the error says that the node no longer owns the shard. A retry returns 204, or 500
        `shard not found` if the files are gone.
      x-right: manage-shard
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [src, shard]
              properties: {src: {type: string}, shard: {type: integer, minimum: 1}, force: {type: string, enum: ["true", "false"]}}
      responses: *done
  /backup-extras:
    get:
      operationId: getBackupExtras
      summary: What a backup holds beside the metadata, such as node labels. A backup file is this body, then the metadata.
      x-right: admin
      responses:
        "200":
          description: Protocol Buffers fields that readers of the metadata skip; empty if there are no extras.
          headers: *answered
          content: {application/octet-stream: {schema: {type: string, format: binary}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /restore:
    post:
      operationId: restoreBackup
      summary: SetData with the body's metadata; then the body's extras replace the cluster's.
      description: The whole backup is checked first, so a 400 changes nothing.
      x-right: admin
      requestBody:
        required: true
        content:
          application/octet-stream: {schema: {type: string, format: binary}}
      responses:
        "200":
          description: Restored.
          headers: *answered
          content:
            application/octet-stream: {schema: {$ref: "#/components/schemas/CommandResponse"}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "409": {$ref: "#/components/responses/Error"}
        "500": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /restores:
    get:
      operationId: restores
      summary: The open restores of points; with `id`, one restore and its shards.
      x-right: admin
      parameters:
        - {name: id, in: query, schema: {type: integer}}
      responses:
        "200":
          description: The leader's current state.
          headers: *answered
          content:
            application/json:
              schema:
                anyOf:
                  - {$ref: "#/components/schemas/OpenRestore"}
                  - type: object
                    required: [restores]
                    properties: {restores: {type: array, items: {$ref: "#/components/schemas/OpenRestore"}}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "404": {$ref: "#/components/responses/Error"}
        "409": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Unavailable"}
    post:
      operationId: changeRestore
      summary: Executes a BeginRestore, HoldRestore, FinishRestore or AbortRestore command of command.proto.
      description: 404 if the restore is not open, 409 if a name is in use, and 423 if another process holds the restore.
      x-right: admin
      requestBody:
        required: true
        content:
          application/octet-stream: {schema: {type: string, format: binary}}
      responses:
        "200":
          description: The restore has begun, or continues.
          headers: *answered
          content: {application/json: {schema: {type: object, required: [id], properties: {id: {type: integer}}}}}
        "204": {description: Any other command was applied., headers: *answered}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "404": {$ref: "#/components/responses/Error"}
        "409": {$ref: "#/components/responses/Error"}
        "423": {$ref: "#/components/responses/Error"}
        "500": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /backups:
    post:
      operationId: recordBackup
      summary: Records a finished backup of points as an event. Without doubts and a selection, it counts as complete.
      x-right: admin
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [name, shards, bytes, doubts]
              properties:
                name: {type: string, description: The manifest's file name.}
                shards: {type: integer}
                bytes: {type: integer}
                doubts: {type: integer, description: The shards that may lack points; all of them if the backup could not ask for lost shards.}
                selection: {type: string, description: What the backup was limited to.}
      responses: *done
  /fit-shards:
    get:
      operationId: fitShards
      summary: The replicated shards of which `backup -skip-compare` may read one replica. It first lists every data node, and reads its statistics.
      x-right: admin
      responses:
        "200":
          description: From the leader.
          headers: *answered
          content: {application/json: {schema: {type: object, required: [shards], properties: {shards: {type: array, items: {type: integer}}}}}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /merges:
    post:
      operationId: recordMerge
      summary: Records the start or the end of `restore -merge` as an event.
      x-right: admin
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [database, backup, finished, values, rejected]
              properties:
                database: {type: string}
                backup: {type: string, description: The manifest's file name.}
                selection: {type: string, description: What the merge is limited to.}
                finished: {type: boolean}
                values: {type: integer, description: The values that were written.}
                rejected: {type: integer, description: The values that could not be stored.}
      responses: *done
  /merges/claim:
    post:
      operationId: claimForMerge
      summary: Takes, renews or ends the claim of `restore -merge`, which keeps the owners of the database from stopping or changing.
      x-right: admin
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [database, runner, hold]
              properties:
                database: {type: string}
                runner: {type: integer, description: A random number that tells concurrent merges apart.}
                hold: {type: string, description: "How long the claim lasts, at most 10m. 0s ends it."}
      responses: *done
  /truncate-shards:
    post:
      operationId: truncateShards
      summary: Shard groups end `delay` from now.
      description: >-
        The response has an `Almanac-Warning` if the request cuts a group that has points, or leaves out one whose successor would
        have the same owners and duration. It has `Almanac-Unchanged` if that leaves no group to cut. See
        docs/data_nodes.md#truncate-shards-can-duplicate-later-points.
      x-right: manage-shard
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [delay]
              properties:
                delay: {type: string, description: "A duration, as 1m0s"}
                db: {type: string, description: Only this database.}
                force: {type: boolean, description: "Cut every group, even if a continuous query can then store results twice."}
      responses: *done
  /jobs:
    get:
      operationId: jobs
      summary: The shard jobs, newest first; with `id`, one job and a page of its tasks.
      x-right: authenticated
      parameters:
        - {name: id, in: query, schema: {type: integer}}
        - {name: tasks, in: query, description: "`notable`: finished, with a result to read.", schema: {enum: [all, running, notable]}}
        - {name: offset, in: query, description: The `next-offset` of the previous page., schema: {type: integer}}
        - {name: limit, in: query, schema: {type: integer, default: 100, maximum: 10000}}
      responses:
        <<: &job-errors
          "307": {$ref: "#/components/responses/ToLeader"}
          "400": {$ref: "#/components/responses/Error"}
          "401": {$ref: "#/components/responses/Unauthenticated"}
          "403": {$ref: "#/components/responses/Denied"}
          "404": {$ref: "#/components/responses/Error"}
          "409": {$ref: "#/components/responses/Error"}
          "500": {$ref: "#/components/responses/Error"}
          "503": {$ref: "#/components/responses/Unavailable"}
        "200":
          description: The list, or the job.
          headers: *answered
          content:
            application/json:
              schema:
                anyOf:
                  - {$ref: "#/components/schemas/Job"}
                  - type: object
                    required: [jobs, self-healing]
                    properties:
                      jobs: {type: array, items: {$ref: "#/components/schemas/Job"}}
                      repairs:
                        description: The first 20 fills and recomputations, running ones first.
                        type: array
                        items:
                          type: object
                          required: [kind, state, database, subject, detail]
                          properties:
                            kind: {enum: [fill, recomputation]}
                            state: {enum: [running, pending, waiting]}
                            database: {type: string}
                            subject: {type: string}
                            detail: {type: string, description: "Its progress, or what it waits for."}
                          additionalProperties: false
                      repair-count: {type: integer}
                      self-healing: {type: string, description: "What it does, or why it does nothing."}
                    additionalProperties: false
  /jobs/pause:
    post:
      operationId: pauseJob
      summary: Pauses a job. 409 if it has ended.
      x-right: rebalance
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [id]
              properties:
                id: {type: integer}
                dry-run: &dry-run {type: boolean, description: Changes nothing.}
      responses: &job
        <<: *job-errors
        "200":
          description: The job.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/Job"}}}
  /jobs/resume:
    post:
      operationId: resumeJob
      summary: Resumes a paused job.
      x-right: rebalance
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [id]
              properties:
                id: {type: integer}
                dry-run: *dry-run
      responses: *job
  /jobs/cancel:
    post:
      operationId: cancelJob
      summary: Cancels a job. Its unfinished copies are deleted before it ends.
      x-right: rebalance
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [id]
              properties:
                id: {type: integer}
                dry-run: *dry-run
      responses: *job
  /rebalance:
    post:
      operationId: rebalance
      summary: Restores replication factors and zones, spreads each policy, and evens out bytes. 409 while another one runs.
      x-right: rebalance
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                <<: &planning
                  dry-run: *dry-run
                  request: {type: string, maxLength: 64, description: "A repeat with the same value returns the first job, while that is in the history."}
                  limit: {type: integer, default: 100, maximum: 10000, description: Of the listed moves and refusals.}
                db: {type: string, description: Changes only the shards of this database.}
                max-moves: {type: integer, minimum: 1, description: A warning counts the moves that this leaves out.}
      responses: &plan
        <<: *job-errors
        "200":
          description: The plan, and the job that was started for it.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/JobPlan"}}}
  /move-shard:
    post:
      operationId: moveShard
      summary: Moves a replica while writes continue. 409 with the reason if the move is not allowed.
      x-right: copy-shard
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [src, dest, shard]
              properties:
                <<: *planning
                src: &data-node {type: string, description: A data node's TCP address or id.}
                dest: *data-node
                shard: {type: integer}
      responses: *plan
  /drain:
    post:
      operationId: drain
      summary: Gives a data node no new shards, and moves its shards away.
      description: A repeated request that has nothing to add returns the node's unfinished job.
      x-right: rebalance
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [node]
              properties:
                <<: *planning
                node: *data-node
                cancel: {type: boolean, description: Removes the mark and cancels the node's drain jobs.}
      responses:
        <<: *job-errors
        "200":
          description: The plan; with `cancel`, what was undone.
          headers: *answered
          content: {application/json: {schema: {anyOf: [{$ref: "#/components/schemas/JobPlan"}, {$ref: "#/components/schemas/CancelledDrain"}]}}}
  /heal:
    post:
      operationId: heal
      summary: Restores missing replicas; with `node`, only those of that node, which must be down.
      x-right: rebalance
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                <<: *planning
                node: *data-node
      responses: *plan
  /strays:
    get:
      operationId: listStrays
      summary: Asks every data node for the copies that it holds but does not own, and lists up to 10,000.
      x-right: authenticated
      responses:
        "200":
          description: As this server sees it.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/UnownedCopies"}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /strays/merge:
    post:
      operationId: mergeStrays
      summary: Starts a job that merges stray copies on `node` into the owners, and deletes them.
      x-right: manage-shard
      requestBody: &strays
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [node]
              properties:
                <<: *planning
                node: *data-node
                shards: {type: string, description: "Shard ids, separated by commas. Without it, every stray copy of the node."}
      responses: *plan
  /strays/delete:
    post:
      operationId: deleteStrays
      summary: Starts a job that deletes stray copies on `node` without a merge.
      x-right: manage-shard
      requestBody: *strays
      responses: *plan
  /entropy/compare:
    post:
      operationId: compareReplicas
      summary: Starts a job that compares the replicas of `shard`, or of every shard. Its notable tasks are the differences.
      description: If `request` begins with `backup-`, the maintenance of an owner cancels the job instead of waiting for it.
      x-right: manage-shard
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                <<: *planning
                shard: {type: integer}
                shards: {type: string, description: Ids between commas. Unknown shards are left out.}
      responses: *plan
  /entropy/repair:
    post:
      operationId: repairReplicas
      summary: Merges the replicas of `shard`, or with `all` of every shard.
      x-right: manage-shard
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                <<: *planning
                shard: {type: integer}
                all: {type: boolean}
      responses: *plan
  /entropy/kill-repair:
    post:
      operationId: killRepair
      summary: Cancels the repair of one shard. The response lists only that task.
      x-right: manage-shard
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [shard]
              properties:
                shard: {type: integer}
                dry-run: *dry-run
      responses: *job
  /kill-copy-shard:
    post:
      operationId: killCopyShard
      summary: Cancels one copy or move. The response lists only that task.
      x-right: copy-shard
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [src, dest, shard]
              properties:
                src: *data-node
                dest: *data-node
                shard: {type: integer}
                dry-run: *dry-run
      responses: *job
  /copy-shard-status:
    get:
      operationId: copyShardStatus
      summary: The copies in progress.
      x-right: authenticated
      responses:
        <<: *job-errors
        "200":
          description: One entry for each copy.
          headers: *answered
          content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/ShardCopy"}}}}
  /node-labels:
    post:
      operationId: changeNodeLabels
      summary: Sets or deletes labels of a data node.
      x-right: add-remove-node
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [node]
              properties:
                node: *data-node
                set: {type: string, description: 'A JSON object, such as {"az":"east"}'}
                delete: {type: string, description: 'A JSON array of keys, such as ["az"]'}
                dry-run: *dry-run
      responses:
        <<: *job-errors
        "200":
          description: The node's labels after the change.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/NodeLabels"}}}
  /clear-full:
    post:
      operationId: clearFull
      summary: Lets jobs send copies to a data node again after its disk was full.
      x-right: rebalance
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [node]
              properties:
                node: *data-node
                dry-run: *dry-run
      responses:
        <<: *job-errors
        "200":
          description: The node is not marked as full, unless this was a dry run.
          headers: *answered
          content:
            application/json:
              schema:
                type: object
                required: [node, dry-run, was-full]
                properties: {node: {type: integer}, dry-run: {type: boolean}, was-full: {type: boolean}}
                additionalProperties: false
  /placement:
    get:
      operationId: showPlacement
      summary: Each database's placement rule, its nodes, and whether it is split.
      x-right: authenticated
      parameters:
        - {name: db, in: query, description: Only this database., schema: {type: string}}
      responses:
        <<: *job-errors
        "200": &placement
          description: The rules; after a POST, as they are or would be.
          headers: *answered
          content:
            application/json:
              schema:
                type: object
                required: [default, databases]
                properties:
                  default: {enum: [together, spread]}
                  min-replicas: {type: integer, description: The cluster's minimum of replicas.}
                  all-gateways: {type: boolean, description: Present if every data node answers through a gateway.}
                  databases:
                    type: array
                    items:
                      type: object
                      required: [name, rule, exception, homes, chosen, nodes, split, needs-rebalance]
                      properties:
                        name: {type: string}
                        rule: {enum: [together, spread]}
                        exception: {type: boolean, description: The database has a rule of its own.}
                        homes: {type: array, items: {type: string}}
                        chosen: {type: boolean, description: An operator chose the homes.}
                        nodes: {type: array, items: {type: string}, description: The owners of its shards.}
                        replicas: {type: array, items: {type: integer}, description: The effective numbers of its policies.}
                        min-replicas: {type: integer}
                        own-minimum: {type: boolean, description: The minimum is an exception for this database.}
                        inherited-minimum: {type: boolean, description: No operator has set or accepted that exception.}
                        divided: {type: boolean, description: "It is not split, but a group has several shards."}
                        split: {type: boolean}
                        job: {type: integer, description: The newest job that will change its owners. Absent without one.}
                        needs-rebalance: {type: boolean, description: "It is kept together, but is split or not on its homes."}
                        lacks-replicas: {type: boolean, description: "Present if it is split, a shard has too few owners, and no job is changing its owners."}
                      additionalProperties: false
                  possible-homes:
                    type: array
                    description: Of a GET. The data nodes that are neither draining nor full.
                    items:
                      type: object
                      required: [id, tcpAddr, zone]
                      properties:
                        id: {type: integer}
                        tcpAddr: {type: string}
                        zone: {type: string}
                        bytes-max: {type: integer, description: "How far a restore fills a node, if its disk or its capacity is known."}
                        bytes-free: {type: integer, description: "The node has this part of the free space on its disk, if that is known."}
                      additionalProperties: false
                  dry-run: {type: boolean, description: Of a POST.}
                  plan: {$ref: "#/components/schemas/JobPlan", description: Of a dry run that raises a minimum. The job that would follow.}
                  stored: {type: boolean, description: "Of a POST. False if `if-new` prevented the change, or no minimum has changed."}
                additionalProperties: false
    post:
      operationId: changePlacement
      summary: Sets the placement rule of the cluster or of a database. Moves no shard.
      x-right: rebalance
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [rule]
              properties:
                rule: {enum: [together, spread, default]}
                db: {type: string}
                "on": {type: string, description: "The homes: TCP addresses or ids between commas."}
                if-new: {type: boolean, description: Change nothing if a rule is stored or a user's database exists.}
                in-advance: {type: boolean, description: "The database need not exist yet. At most 1,000 rules can be set in advance."}
                force: {type: boolean, description: Spread even if a data node has no gateway.}
                dry-run: *dry-run
      responses:
        <<: *job-errors
        "200": *placement
  /min-replicas:
    post:
      operationId: changeMinReplicas
      summary: Sets the minimum of replicas of the cluster or of databases. The leader then adds the replicas that shards lack.
      x-right: rebalance
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [replicas]
              properties:
                replicas: {type: string, description: "A number from 1 to 16, or default."}
                db: {type: string}
                inherited: {type: boolean, description: All databases with an inherited exception.}
                in-advance: {type: boolean, description: "For a restore: `db` need not exist yet. Needs feature level 14."}
                dry-run: *dry-run
      responses:
        <<: *job-errors
        "200": *placement
  /give-up-shards:
    post:
      operationId: giveUpShards
      summary: Accepts the loss of shards whose copies are all gone. Deletes nothing.
      x-right: manage-shard
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                shards: {type: string, description: Up to 50000 ids between commas.}
                all: {type: boolean, description: 'Instead of `shards`: the first 50000 lost shards.'}
                dry-run: *dry-run
      responses:
        <<: *job-errors
        "200":
          description: The shards are given up, unless this was a dry run.
          headers: *answered
          content:
            application/json:
              schema:
                type: object
                required: [dry-run, shards]
                properties:
                  dry-run: {type: boolean}
                  shards:
                    type: array
                    items:
                      type: object
                      required: [shard, database, policy, start, end]
                      properties:
                        shard: {type: integer}
                        database: {type: string}
                        policy: {type: string}
                        start: {type: string}
                        end: {type: string}
                      additionalProperties: false
                additionalProperties: false
  /recompute:
    get:
      operationId: showGaps
      summary: The recorded gaps in the results of continuous queries.
      x-right: admin
      responses:
        <<: *job-errors
        "200": &result-gaps
          description: Ranges of whole intervals.
          headers: *answered
          content:
            application/json:
              schema:
                type: object
                required: [gaps, followers, events]
                properties:
                  gaps:
                    type: array
                    items:
                      type: object
                      required: [database, query, start, end, state, runs, reason, needs-force, order]
                      properties:
                        database: {type: string}
                        query: {type: string}
                        start: {type: string}
                        end: {type: string, description: Exclusive.}
                        state: {type: string, enum: [pending, blocked, left-out], description: The leader keeps trying a blocked gap.}
                        runs: {type: integer, description: About how many statements it takes.}
                        reason: {type: string, description: 'What it waits for, or why it is left out.'}
                        needs-force: {type: boolean}
                        order: {type: integer, description: 0 unless an operator has asked for it.}
                      additionalProperties: false
                  followers:
                    type: array
                    description: The queries that read those results, and are recomputed after them.
                    items:
                      type: object
                      required: [database, query]
                      properties: {database: {type: string}, query: {type: string}}
                      additionalProperties: false
                  events:
                    type: array
                    description: The last minute's events that can end a gap without recomputing it.
                    items:
                      type: object
                      required: [id, action, database, object]
                      properties: {id: {type: integer}, action: {type: string}, database: {type: string}, object: {type: string}}
                      additionalProperties: false
                additionalProperties: false
    post:
      operationId: recompute
      summary: Orders the leader to recompute results of continuous queries, or accepts their gaps. It responds with the plan.
      x-right: admin
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                db: {type: string, description: Only the queries of this database.}
                query: {type: string, description: Only the queries with this name.}
                start: {type: string, description: 'An RFC 3339 time. Without it, the recorded gaps are meant.'}
                end: {type: string, description: The default is now.}
                force: {type: boolean, description: Also what precedes the query or a DELETE.}
                accept: {type: boolean, description: Ends the recorded gaps without recomputing them.}
                order: {type: integer, minimum: 1, description: 'Marks the new gaps. While one has it, a repeated request adds none.'}
                dry-run: *dry-run
      responses:
        <<: *job-errors
        "200": *result-gaps
  /maintenance:
    post:
      operationId: changeMaintenance
      summary: One step of taking a node out of service, or back into it. Repeat it until it has no obstacles.
      description: >-
        No step waits. `start` puts the node in maintenance, if it may stop. `confirm` checks the node again, with its own queues,
        and moves the leadership away; it gets 409 unless the node is in maintenance. `end` ends the maintenance, and checks that
        the node is ready. Each obstacle has a `code` and a `text`, and `permanent` means that waiting cannot help. With
        `force=true`, the obstacles that have `needs-force` are accepted, and are listed in `outages` instead.
      x-right: rebalance
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [action, node]
              properties:
                action: {type: string, enum: [start, confirm, end]}
                node: {type: string, description: "A data node's TCP address, a meta node's HTTP address, or the id of either."}
                for: {type: string, description: 'The lifetime of the mark: 1h by default, and at most 168h.'}
                force: {type: boolean, description: Accepts an outage of unreplicated shards or of the quorum.}
                when-ready: {type: boolean, description: "For `end`: keeps the mark while the node is down, starting or catching up, and until a server has announced itself."}
                dry-run: *dry-run
      responses:
        <<: *job-errors
        "200":
          description: The step has succeeded if `obstacles` is empty.
          headers: *answered
          content:
            application/json:
              schema:
                type: object
                required: [id, type, address, dry-run, obstacles, outages]
                properties:
                  id: {type: integer}
                  type: {type: string, enum: [data, meta]}
                  address: {type: string}
                  dry-run: {type: boolean}
                  until: {type: string, description: When the node's mark expires. Absent without a mark.}
                  obstacles: &stop-obstacles
                    type: array
                    items:
                      type: object
                      required: [code, text, needs-force, permanent]
                      properties:
                        code:
                          type: string
                          enum: [no-evidence, catching-up, last-replica, job, own-queues, not-ready, concurrent,
                                 continuous-queries, unreplicated, quorum, few-voters]
                        text: {type: string}
                        needs-force: {type: boolean}
                        permanent: {type: boolean}
                      additionalProperties: false
                  outages: *stop-obstacles
                  removable-queues:
                    type: integer
                    description: Of `confirm`. The handoff queues that the data node has yet to remove. Absent if there are none.
                  warnings:
                    type: array
                    items: {type: object, required: [text], properties: {text: {type: string}}, additionalProperties: false}
                additionalProperties: false
  /live:
    get:
      operationId: live
      summary: Liveness probe. Succeeds with or without a quorum.
      x-right: none
      security: [{}, *credentials, *basic, *query]
      responses:
        "200":
          description: The Raft loop makes progress, or the server is in no cluster.
          headers: *answered
          content: {application/json: {schema: {type: object, required: [live], properties: {live: {const: true}}}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "503": {$ref: "#/components/responses/Error"}
  /ready:
    get:
      operationId: ready
      summary: Are reads and, here or by the leader, writes served?
      x-right: none
      security: [{}, *credentials, *basic, *query]
      responses:
        "200":
          description: They are.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/Ready"}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "503":
          description: They are not; `text` and `do` for callers with credentials.
          headers:
            <<: *answered
            Almanac-Error: {schema: {enum: [starting, not-done]}}
          content: {application/json: {schema: {anyOf: [{$ref: "#/components/schemas/NotReady"}, {$ref: "#/components/schemas/Error"}]}}}
  /health:
    get:
      operationId: health
      summary: A verdict with its reasons.
      x-right: none
      security: [{}, *credentials, *basic, *query]
      responses:
        "200":
          description: "`ok` or `degraded`; `reasons` for callers with credentials."
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/Health"}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "503":
          description: "`fail`."
          headers:
            <<: *answered
            Almanac-Error: {schema: {enum: [starting, not-done]}}
          content: {application/json: {schema: {anyOf: [{$ref: "#/components/schemas/Health"}, {$ref: "#/components/schemas/Error"}]}}}
  /cluster-status:
    get:
      operationId: clusterStatus
      summary: The verdict on the whole cluster, as the leader sees it.
      x-right: authenticated
      parameters:
        - name: refresh
          in: query
          description: With false, the leader uses what it saw last instead of asking the data nodes.
          schema: {type: boolean, default: true}
          example: false
      responses:
        "200":
          description: From the leader, or from a server that finds no quorum.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/ClusterStatus"}}}
        "307": {$ref: "#/components/responses/ToLeader"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /metrics:
    get:
      operationId: metrics
      summary: Metrics for Prometheus.
      x-right: authenticated
      responses:
        "200":
          description: Text form 0.0.4.
          headers: *answered
          content: {text/plain: {schema: {type: string}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /user:
    get:
      operationId: getUsers
      summary: Users with their direct permissions and their roles; never a hash.
      description: The response omits empty members.
      x-right: authenticated
      parameters:
        - {name: name, in: query, schema: {type: string}}
      responses:
        "200":
          description: "`{}` without users."
          headers: *caught-up
          content: {application/json: {schema: {$ref: "#/components/schemas/Users"}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "404":
          $ref: "#/components/responses/Error"
          description: No user has that `name`.
        "503": {$ref: "#/components/responses/Unavailable"}
    post:
      operationId: changeUser
      summary: Creates or deletes a user, or changes its password or permissions.
      x-right: authenticated
      description: >-
        Needs an admin or the permission CreateUserAndRole, except for the caller's own password. `/user` and `/role` follow
        InfluxDB Enterprise, so that Chronograf can use them. An example body is `{"action": "create", "user": {"name": "bob",
        "password": "..", "permissions": {"metrics": ["ReadData"], "": ["Monitor"]}}}`, in which the database `""` means
        cluster-wide. A `create` with only `name` and `password` or `hash` makes an admin by default; see
        docs/security.md#chronograf. So that a misspelled key cannot create an admin, a `create` without `admin`, `permissions` or
        `roles` is refused if it has a key that is unknown, misplaced or `null`. Every action except `delete` also refuses a field
        that belongs to another action.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/UserChange"}}}
      responses: &changed
        "200":
          description: 'Done. The body is empty, or `{"warning": ".."}` with a caveat, which is also in the header Almanac-Warning.'
          headers: *answered
        "307": {$ref: "#/components/responses/ToLeader"}
        "400":
          $ref: "#/components/responses/Error"
          description: >-
            Nothing has changed. The cause is bad input, an unknown user, role or database, a limit, or a request that cannot have
            its effect.
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403":
          $ref: "#/components/responses/Denied"
          description: The caller may not make this change.
        "409":
          $ref: "#/components/responses/Error"
          description: The cluster is still being upgraded. The text names the servers.
        "500": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /role:
    get:
      operationId: getRoles
      summary: Roles with their permissions and users.
      x-right: authenticated
      parameters:
        - {name: name, in: query, schema: {type: string}}
      responses:
        "200":
          description: "`{}` without roles."
          headers: *caught-up
          content: {application/json: {schema: {$ref: "#/components/schemas/Roles"}}}
        "404":
          $ref: "#/components/responses/Error"
          description: No role has that `name`.
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Denied"}
        "503": {$ref: "#/components/responses/Unavailable"}
    post:
      operationId: changeRole
      summary: Creates or deletes a role, or changes its users or permissions.
      description: >-
        The body is like that of `/user`, but its subject has the key `role`. Every action needs the role's `name`. `create` may
        have `permissions` and `users`. `add-users` and `remove-users` need `users`. `add-permissions` and `remove-permissions`
        need `permissions`. Every action except `delete` refuses a field that belongs to another action.
      x-right: create-user-and-role
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/RoleChange"}}}
      responses: *changed

components:
  securitySchemes:
    bearer:
      type: http
      scheme: bearer
      bearerFormat: JWT
      description: |
        HMAC family, with `exp` (required) and `username`: a user's name, signed with `shared-secret`, or `""`, signed
        with `internal-shared-secret`: the cluster itself.
    basic: {type: http, scheme: basic, description: "Also as `Authorization: Token <user>:<password>`."}
    user: {type: apiKey, in: query, name: u}
    password: {type: apiKey, in: query, name: p}

  headers:
    RequestId:
      description: The request's X-Request-Id or Request-Id, or a new one; the log's lines have it as `request`.
      required: true
      schema: {type: string}
    Metaindex: {description: The Index when the request began., required: true, schema: {type: integer}}
    Version: {description: Of the server., required: true, schema: {type: string}}
    Group: {description: Identity of the group; none before there is one., schema: {type: string, pattern: "^[0-9a-f]{32}$"}}
    Members:
      description: The voters' HTTP addresses with commas, while a leader is known, to callers that are let in.
      schema: {type: string}

  responses:
    ToLeader:
      description: Only the leader can answer. Path, query and body are to be kept.
      headers:
        <<: *answered
        Location: {required: true, schema: {type: string, format: uri}}
      content: {text/html: {schema: {type: string}}}
    Error: &error
      description: Why not.
      headers:
        <<: *answered
        X-Influxdb-Error: {description: The same text., required: true, schema: {type: string}}
        Almanac-Error: {description: What a 503 means., schema: {enum: [starting, not-done, unknown-outcome]}}
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    PlainError:
      description: A parameter that is missing or can't be read; as JSON before there is an admin user.
      headers: *answered
      content:
        text/plain: {schema: {type: string}}
        application/json: {schema: {$ref: "#/components/schemas/Error"}}
    Unauthenticated:
      <<: *error
      description: No credentials, or wrong ones.
      headers:
        <<: *answered
        WWW-Authenticate: {required: true, schema: {const: 'Basic realm="InfluxDB"'}}
    Denied: {<<: *error, description: "Who it is, and what that one may not do."}
    Unavailable: {<<: *error, description: "No leader, too busy, closing, or `outcome unknown: ..`: look before trying again."}

  schemas:
    MetaNodeStates:
      type: object
      required: [leader, nodes]
      properties:
        leader: {type: string, description: Its HTTP address; empty if none is known.}
        nodes:
          type: array
          items:
            type: object
            required: [raft-id, httpAddr, raftAddr, role, state, lag]
            properties:
              role: {enum: [leader, follower, learner, voter], description: A member is a voter while no leader is known.}
              state: {enum: [up, down, unknown]}
              lag: {type: [integer, "null"], description: Committed log entries that it lacks; null if unknown.}
    DatabasePage:
      type: object
      required: [total, databases]
      properties:
        databases:
          type: array
          items:
            type: object
            required: [name, bytes, continuous-queries, policy-count, policies]
            properties:
              bytes: {type: integer, description: Of all replicas as their owners last listed them.}
              policies:
                type: array
                items: {required: [name, default, duration, shard-duration, replication, groups, bytes, subscriptions, unavailable, under-replicated]}
    Usage:
      type: object
      required: [total, unlisted, databases]
      properties:
        disks: {$ref: "#/components/schemas/Disks"}
        unlisted: {type: array, items: {type: string}, description: The data nodes whose sizes are old or missing.}
        databases:
          type: array
          items:
            type: object
            required: [name, bytes, all-bytes, policies]
            properties:
              bytes: {type: integer, description: Of the largest replica of each shard.}
              all-bytes: {type: integer, description: Of all replicas.}
              points-per-second: {type: number, description: Counts each point once. Absent without statistics.}
              series: {type: integer, description: On the data node that has the most. Absent without statistics.}
              policies: {type: array, items: {required: [name, bytes, all-bytes]}}
    Disks:
      type: array
      description: The file systems of the data nodes, and then those of the servers. `size` and `free` are absent if they are unknown.
      items:
        required: [address, directories]
        properties:
          address: {type: string}
          directories: {type: array, items: {enum: [data, wal, handoff, meta]}}
          size: {type: integer}
          free: {type: integer}
    ShardMap:
      type: object
      required: [replication, groups, columns]
      properties:
        columns:
          type: array
          items:
            type: object
            required: [first, last, start, end, groups, cells]
            properties:
              first: {type: string, description: With `last` it selects this column in another request.}
              cells:
                type: object
                description: >-
                  By the node's id; "0" has the ownerless shards. `queued`, `sending`, `receiving` and `removing` count what jobs
                  do on the node, also with shards that it does not own. `moving` counts its own shards that are part of a job.
                additionalProperties: {required: [shards, under-replicated, unavailable, moving, bytes, queued, sending, receiving, removing]}
    ShardMapCell:
      type: object
      required: [total, shards]
      properties:
        shards:
          type: array
          items:
            type: object
            required: [id, start, end, health, wanted, job, activities, owners]
            properties:
              health: {enum: [healthy, under-replicated, unavailable, ownerless]}
              state:
                description: The worst that `status` says about it. Cells and policies count these in `states`.
                enum: [healthy, doubted, incomparable, conflicting, under-replicated, incomplete, unavailable, ownerless, lost]
              job: {type: integer, description: 0 if no job works on the shard.}
              activities:
                type: array
                description: What that job does on each node.
                items: {required: [id, tcpAddr, activity], properties: {activity: {enum: [queued, sending, receiving, removing]}}}
              owners:
                type: array
                items: {required: [id, tcpAddr, copy, bytes], properties: {copy: {enum: [ok, down, missing, incomplete]}}}
    Error:
      type: object
      required: [error]
      properties: {error: {type: string}}
      additionalProperties: false
    Command: {type: string, contentMediaType: application/protobuf, description: Command of proto/.}
    OpenRestore:
      type: object
      required: [id, backup, source, databases, begun, running]
      properties:
        id: {type: integer}
        backup: {type: string}
        source: {type: string, description: A digest of the backup and the options; a repetition has the same.}
        databases: {type: array, items: {type: string}}
        begun: {type: string, format: date-time}
        running: {type: boolean, description: A process holds the restore.}
        shards:
          type: array
          items:
            type: object
            required: [id, source, owners]
            properties:
              id: {type: integer}
              source: {type: integer, description: The shard's id in the backup.}
              owners: {type: array, items: {type: integer}}
    CommandResponse: {type: string, contentMediaType: application/protobuf, description: "Response of proto/: Error or Index."}
    State: {type: string, contentMediaType: application/protobuf, description: Data of proto/.}
    Time: {type: string, format: date-time}
    JobPlan:
      type: object
      required: [kind, dry-run, job, started-earlier, move-count, bytes, omitted-count, refusal-count, moves, refusals, warnings, nodes]
      properties:
        kind: {enum: [move, rebalance, drain, heal, repair, compare, remove]}
        dry-run: {type: boolean}
        job: {type: [integer, "null"], description: Null for an empty plan and for a dry run of a new job.}
        started-earlier: {type: boolean, description: "The job is that of an earlier request: one with the same id, or a drain of the same node."}
        leaves-node-in-use: {type: boolean, description: "Of a drain: present if it can move nothing for lack of nodes, and so does not mark the node."}
        hands-over-queries: {type: boolean, description: "Of a drain: present until the node has handed over the continuous queries."}
        move-count: {type: integer}
        bytes: {type: integer}
        omitted-count: {type: integer, description: Moves beyond the limit of one job.}
        refusal-count: {type: integer}
        moves:
          type: array
          items:
            type: object
            required: [action, shard, database, policy, src, dest, replaces, bytes, reason]
            properties: &planned-move
              action: {enum: [move, copy, replace, drop, repair, compare, retire, erase]}
              shard: {type: integer}
              database: {type: string}
              policy: {type: string}
              src: {type: string}
              dest: {type: string}
              replaces: {type: string, description: The owner that is down.}
              bytes: {type: integer}
              reason: {type: string}
            additionalProperties: false
        refusals:
          type: array
          items: {type: object, required: [shard, reason], properties: {shard: {type: integer}, reason: {type: string}}, additionalProperties: false}
        warnings: {type: array, items: {type: string}}
        notes: {type: array, items: {type: string}, description: What the job means for queries.}
        nodes:
          type: array
          description: Empty in a plan for one shard.
          items:
            type: object
            required: [id, tcpAddr, state, zone, shards, bytes, shards-after, bytes-after]
            properties:
              bytes-free: {type: integer, description: "Of /min-replicas: the node's part of the free space on its disk now, if that is known."}
              id: {type: integer}
              tcpAddr: {type: string}
              state: {enum: [up, down, draining, full]}
              zone: {type: string}
              shards: {type: integer}
              bytes: {type: integer}
              shards-after: {type: integer}
              bytes-after: {type: integer}
            additionalProperties: false
      additionalProperties: false
    Job:
      type: object
      required: [id, kind, description, state, created, finished, shards, shards-done, shards-failed, shards-cancelled, shards-running, percent, bytes, bytes-done, seconds-left, waiting]
      properties:
        id: {type: integer}
        kind: {enum: [move, rebalance, drain, heal, repair, compare, copy, remove, sweep]}
        description: {type: string}
        state: {enum: [running, paused, cancelling, done, failed, cancelled]}
        created: {$ref: "#/components/schemas/Time"}
        finished: {type: [string, "null"], description: RFC 3339; null until the job has ended.}
        shards: {type: integer, description: The number of tasks.}
        shards-done: {type: integer}
        shards-failed: {type: integer}
        shards-cancelled: {type: integer}
        shards-running: {type: integer, description: The tasks that have begun and not finished.}
        percent: {type: integer, description: "0 to 100. A running task counts by its step and its bytes; 100 only when every task has finished."}
        bytes: {type: integer}
        bytes-done: {type: integer}
        seconds-left: {type: [integer, "null"], description: "An estimate; null until a task has succeeded, and while the job is blocked."}
        bytes-advanced: {type: integer, description: "The bytes that this leader has read for the job, without those that failing attempts keep repeating."}
        values-merged: {type: integer, description: The values that this leader has written in the job's merges.}
        wait:
          type: [object, "null"]
          description: Among the tasks' waits whose end is known, the one that ends first; null while another task works.
          required: [cause, seconds-left]
          properties:
            cause: {enum: [grace, group-start], description: "`move-grace`, or a deletion that must not be close to the start of a shard group."}
            seconds-left: {type: integer}
          additionalProperties: false
        bytes-per-second: {type: [integer, "null"], description: "The average rate of the job's reads; null while it reads nothing."}
        transfer-seconds-left: {type: [integer, "null"], description: "An estimate for the remaining reads, without waits; null while the job reads nothing, reads again, or has read much more than expected."}
        uploads-to: {type: array, items: {type: integer}, description: The ids of the data nodes to which a running upload of this job has sent bytes.}
        clears-strays: {type: boolean, description: Its first task merges or deletes a copy on a node that does not own it.}
        waiting: {type: string, description: What the first running task does or waits for.}
        next-offset: {type: [integer, "null"]}
        tasks:
          type: array
          items:
            type: object
            required: [action, shard, position, state, step, result, detail]
            properties:
              <<: *planned-move
              position: {type: integer}
              state: {enum: [queued, running, done, failed, cancelled]}
              step: {type: string}
              result: {type: string, description: See docs/shard_jobs.md#results.}
              detail: {type: string}
              missing-values: {type: integer}
              differing-values: {type: integer}
              owners: {type: array, items: {type: string}, description: "The shard's present owners; absent if the shard is gone."}
              joining: {type: boolean, description: "The destination is an owner, and is marked as lacking the newest points."}
              start: {type: string, description: Of the shard group.}
              end: {type: string}
              expires: {type: string}
            additionalProperties: false
      additionalProperties: false
    CancelledDrain:
      type: object
      required: [node, dry-run, was-draining, cancelled-jobs]
      properties: {node: {type: integer}, dry-run: {type: boolean}, was-draining: {type: boolean}, cancelled-jobs: {type: array, items: {type: integer}}}
      additionalProperties: false
    NodeLabels:
      type: object
      required: [node, dry-run, labels]
      properties: {node: {type: integer}, dry-run: {type: boolean}, labels: {type: object}, warning: {type: string}}
      additionalProperties: false
    UnownedCopies:
      type: object
      required: [total, copies, unlisted-nodes]
      properties:
        total: {type: integer}
        warning: {type: string, description: "Empty, unless a stray matches no shard in the metadata."}
        unlisted-nodes: {type: array, items: {type: string}, description: Nodes that are down or did not list their shards.}
        copies:
          type: array
          items:
            type: object
            required: [node, shard, database, policy, bytes, origin, stray]
            properties:
              node: {type: string}
              shard: {type: integer}
              database: {type: string, description: Empty if the metadata does not list the shard.}
              policy: {type: string}
              bytes: {type: integer}
              origin: {enum: [unknown, former-owner, unfinished, surplus]}
              stray: {type: boolean, description: False if the sweep will clear the copy.}
            additionalProperties: false
      additionalProperties: false
    ShardCopy:
      type: object
      required: [job, source, dest, database, policy, shard, total-size, current-size, started-at]
      properties:
        job: {type: integer}
        source: {type: string}
        dest: {type: string}
        database: {type: string}
        policy: {type: string}
        shard: {type: integer}
        total-size: {type: integer}
        current-size: {type: integer, description: As the destination last listed it; 0 while the files are copied.}
        started-at: {type: string, description: When the job started.}
      additionalProperties: false
    DataNodeStates:
      type: object
      required: [nodes]
      properties:
        complete: {type: boolean, description: False while a server that has just started may not list all nodes.}
        disks: {$ref: "#/components/schemas/Disks"}
        nodes:
          type: array
          items:
            type: object
            required: [id, tcpAddr, httpAddr, state, draining, last-contact, labels, zone, shards, bytes, problem]
            properties:
              id: {type: integer}
              tcpAddr: {type: string}
              httpAddr: {type: string}
              state: {enum: [up, busy, hung, draining, full, refused, down]}
              draining: {type: boolean}
              gateway: {type: boolean, description: Its last response to a ping came through a gateway.}
              last-contact: {type: [string, "null"], description: RFC 3339; null if there was none since this server started.}
              labels: {type: object}
              zone: {type: string, description: The value of the zone label; empty if there is none.}
              shards: {type: integer, description: Owned shards that are neither deleted nor in _internal.}
              bytes: {type: integer, description: Of all shards in the node's last listing.}
              problem: {type: string}
            additionalProperties: false
      additionalProperties: false
    DryRun:
      type: object
      required: [refusal, shard, owned, merged, last-copy-count, last-copies, doubtful-count, keeps-files-because]
      properties:
        refusal: {type: string, description: Empty if the command would proceed.}
        shard:
          type: [object, "null"]
          properties: {database: {type: string}, retention-policy: {type: string}, owners: {type: array, items: {type: string}}}
        owned: {type: integer, description: Shards that the node to remove owns.}
        merged: {type: integer, description: Copies that would be merged into an existing one.}
        last-copy-count: {type: integer}
        last-copies: {type: array, items: {type: integer}, description: The first 20.}
        doubtful-count: {type: integer, description: "Shards of a node that does not respond, whose other replicas are empty or may be incomplete."}
        conflicting-count: {type: integer, description: "The node's copies that are in a recorded conflict."}
        has-delivered: {type: boolean, description: "Of remove-data: no write that the node has queued would be lost."}
        keeps-files-because: {type: string}
        warning: {type: string, description: For truncate-shards and remove-data.}
        groups: {type: integer, description: How many shard groups truncate-shards cuts.}
      additionalProperties: false
    ShardHealth:
      type: object
      required: [total, under-replicated, unavailable, ownerless, shards]
      properties:
        files:
          type: array
          description: For each data node, the copies that the leader has seen with files.
          items:
            type: object
            required: [address, started, flushed, unloaded]
            additionalProperties: false
            properties:
              address: {type: string}
              started: {type: integer, description: "When the process that the lists describe started, in Unix nanoseconds; 0 before the first record."}
              flushed: {type: array, items: {type: integer}}
              unloaded: {type: array, items: {type: integer}, description: Those that this process has opened without their files.}
        verdicts:
          type: array
          description: The comparisons that a backup may reuse if the listings and the digests still match.
          items:
            type: object
            required: [shard, listings, copies]
            additionalProperties: false
            properties:
              shard: {type: integer}
              listings: {type: string, description: "A 64-bit hash of the owners' listings, in decimal."}
              copies:
                type: array
                description: One for each owner, in the order of the metadata.
                items:
                  type: object
                  required: [node, digest]
                  additionalProperties: false
                  properties:
                    node: {type: integer}
                    digest: {type: string, description: "A 64-bit hash of the copy's files and tombstones, in decimal."}
        total: {type: integer}
        under-replicated: {type: integer}
        unavailable: {type: integer}
        ownerless: {type: integer}
        lost: {type: array, items: {type: integer}, description: The shards whose files are gone from every owner.}
        given-up: {type: array, items: {type: integer}, description: The shards whose loss was accepted and that have no points again yet.}
        shards:
          type: array
          items:
            type: object
            required: [id, database, retention-policy, health, wanted, replicas, down, missing]
            properties:
              id: {type: integer}
              database: {type: string}
              retention-policy: {type: string}
              health: {enum: [under-replicated, unavailable, ownerless, healthy, lost], description: A healthy shard is listed for its conflicts or its problem. A lost one has only later points.}
              wanted: {type: integer, description: The replication factor or the number of data nodes if that is lower.}
              replicas: {type: array, items: {type: string}, description: TCP addresses of the owners that count.}
              down: {type: array, items: {type: string}}
              missing: {type: array, items: {type: string}, description: Owners that are up but lack a readable copy.}
              incomplete: {type: array, items: {type: string}, description: Owners whose copies lack values that another has.}
              behind: {type: array, items: {type: string}, description: Owners that wait for handoff after a return or fail writes.}
              unindexed: {type: array, items: {type: string}, description: Owners whose index lacks series.}
              conflicts: {type: integer, description: Values in which the replicas differ.}
              problem: {type: string, description: Why the replicas cannot be compared.}
            additionalProperties: false
      additionalProperties: false
    Lease:
      type: string
      contentMediaType: application/json
      contentSchema:
        type: object
        required: [name, expiration, owner]
        properties: {name: {type: string}, expiration: {$ref: "#/components/schemas/Time"}, owner: {type: integer}}
        additionalProperties: false
    Events:
      type: object
      required: [events, next, more]
      properties:
        events:
          type: array
          items:
            type: object
            required: [id, time, index, action, database, object, detail, principal, address]
            properties:
              id: {type: integer}
              time: {$ref: "#/components/schemas/Time"}
              index: {type: integer}
              action: {type: string}
              database: {type: string}
              object: {type: string}
              detail: {type: string}
              principal: {type: string}
              address: {type: string}
            additionalProperties: false
        next: {type: integer}
        more: {type: boolean}
      additionalProperties: false
    Leases:
      type: object
      required: [leases]
      properties:
        leases:
          type: array
          items:
            type: object
            required: [name, owner, token, expiration, held]
            properties:
              name: {type: string}
              owner: {type: integer}
              token: {type: integer}
              expiration: {$ref: "#/components/schemas/Time"}
              held: {type: boolean}
              address: {type: string, description: "The owner's TCP address, if it is a data node."}
            additionalProperties: false
      additionalProperties: false
    Peers: {type: [array, "null"], items: {type: string}}
    Status:
      type: object
      required: [nodeType, leader, httpAddr, raftAddr, peers]
      properties:
        nodeType: {const: meta}
        leader: {type: string, description: Raft address; empty without one.}
        httpAddr: {type: string}
        raftAddr: {type: string}
        peers: {$ref: "#/components/schemas/Peers"}
      additionalProperties: false
    MetaNode:
      type: object
      required: [id, addr, httpScheme, tcpAddr, version]
      properties:
        id: {type: integer}
        addr: {type: string}
        httpScheme: {type: string}
        tcpAddr: {type: string}
        version: {type: string}
      additionalProperties: false
    DataNode:
      type: object
      required: [id, tcpAddr, httpAddr, httpScheme, status, version]
      properties:
        id: {type: integer}
        tcpAddr: {type: string}
        httpAddr: {type: string}
        httpScheme: {type: string}
        status: {type: string}
        version: {type: string}
      additionalProperties: false
    ShownCluster:
      type: object
      required: [data, meta]
      properties:
        data: {type: [array, "null"], items: {$ref: "#/components/schemas/DataNode"}}
        meta: {type: [array, "null"], items: {$ref: "#/components/schemas/MetaNode"}}
      additionalProperties: false
    DebugState:
      type: object
      required: [index, term, applied, digest, public_digest, state, raft_id, raft_term, leader, feature_level, members, removals]
      properties:
        index: {type: integer}
        term: {type: integer}
        applied: {type: integer}
        digest: {type: string, pattern: "^[0-9a-f]{16}$"}
        public_digest: {type: string, pattern: "^[0-9a-f]{16}$"}
        state: {enum: [new, joining, member, removed]}
        raft_id: {type: integer}
        raft_term: {type: integer}
        feature_level: {type: integer}
        leader: {type: string}
        members:
          type: array
          items:
            type: object
            required: [raft_id, http, raft, voter]
            properties: {raft_id: {type: integer}, http: {type: string}, raft: {type: string}, voter: {type: boolean}}
            additionalProperties: false
        removals:
          type: array
          items:
            type: object
            required: [raft_id, http, step]
            properties: {raft_id: {type: integer}, http: {type: string}, step: {enum: [recorded, member out, finished]}}
            additionalProperties: false
      additionalProperties: false
    Member:
      type: object
      required: [raft_id, raft]
      properties: {raft_id: {type: integer}, http: {type: string}, raft: {type: string}}
    Members:
      type: object
      required: [members]
      properties: {members: {type: array, maxItems: 1000, items: {$ref: "#/components/schemas/Member"}}}
    GroupId: {type: string, pattern: "^[0-9a-f]{32}$"}
    Enlistment:
      type: object
      required: [group_id, raft_id, members]
      properties:
        group_id: {$ref: "#/components/schemas/GroupId"}
        raft_id: {type: integer, minimum: 1}
        members: {type: array, maxItems: 1000, items: {$ref: "#/components/schemas/Member"}}
        step: {enum: [reserve, promise, release, learner, member, listed, recall], default: learner}
        node_id: {type: integer, description: For the step listed.}
    Readdressing:
      type: object
      required: [group_id, raft_id, http, raft]
      properties:
        group_id: {$ref: "#/components/schemas/GroupId"}
        raft_id: {type: integer, minimum: 1}
        http: {type: string}
        raft: {type: string}
    RemovalQuestion:
      type: object
      required: [group_id, raft_id]
      properties:
        group_id: {$ref: "#/components/schemas/GroupId"}
        raft_id: {type: integer, minimum: 1}
        voter_address: {type: string, description: The HTTP address of a caller that has been a voter.}
    Leader:
      type: object
      required: [id, addr]
      properties:
        id: {type: integer}
        addr: {type: string}
        tie-breaker: {type: boolean, description: Present if the new leader will hand over again.}
      additionalProperties: false
    Announcement:
      type: object
      properties:
        tie-breaker: {type: boolean}
        tcpAddr: {type: string}
        httpAddr: {type: string}
        httpScheme: {type: string}
        time: {$ref: "#/components/schemas/Time"}
        nodeType: {type: string}
        status: {type: string}
        version: {type: string}
        context:
          type: [object, "null"]
          properties: {gossip: {type: object, additionalProperties: {$ref: "#/components/schemas/Announcement"}}}
    Shards:
      type: [array, "null"]
      items:
        type: object
        required: [id, database, retention-policy, replica-n, shard-group-id, start-time, end-time, expire-time,
                   truncated-at, owners]
        properties:
          id: {type: integer}
          database: {type: string}
          retention-policy: {type: string}
          replica-n: {type: integer}
          shard-group-id: {type: integer}
          start-time: {$ref: "#/components/schemas/Time"}
          end-time: {$ref: "#/components/schemas/Time"}
          expire-time: {$ref: "#/components/schemas/Time"}
          truncated-at: {$ref: "#/components/schemas/Time"}
          owners:
            type: array
            items:
              type: object
              required: [id, tcpAddr, state, last-modified, size, err]
              properties:
                id: {type: integer}
                tcpAddr: {type: string}
                state: {type: string}
                last-modified: {$ref: "#/components/schemas/Time"}
                size: {type: integer}
                err: {type: string}
              additionalProperties: false
        additionalProperties: false
    Ready:
      type: object
      required: [ready]
      properties: {ready: {const: true}}
      additionalProperties: false
    DataReady:
      type: object
      required: [ready, reason]
      properties:
        ready: {type: boolean}
        reason: {enum: [ok, last, undecided, draining, catching-up, starting, maintenance, writes-failing, incomplete, hung, down, unknown]}
      additionalProperties: false
    NotReady:
      type: object
      required: [ready, code]
      properties: {ready: {const: false}, code: {type: string}, text: {type: string}, do: {type: string}}
      additionalProperties: false
    Health:
      type: object
      required: [verdict, ready]
      properties:
        verdict: {enum: [ok, degraded, fail]}
        ready: {type: boolean}
        reasons:
          type: array
          items:
            type: object
            required: [verdict, code, text, do]
            properties:
              verdict: {enum: [degraded, fail]}
              code: {type: string}
              text: {type: string}
              do: {type: string, description: The next step with its commands.}
              advice: {type: string, description: The next step without them.}
              commands: {type: array, items: {type: string}}
              dangerous: {$ref: "#/components/schemas/Dangerous"}
            additionalProperties: false
      additionalProperties: false
    Dangerous:
      type: array
      description: Those of `commands` that give up points or a member.
      items:
        required: [command, loss]
        properties:
          premature: {type: boolean, description: The node that it removes may only be restarting. Absent if false.}
        additionalProperties: {type: string}
    ClusterStatus:
      type: object
      required: [verdict, reasons, reported_by, servers, data_nodes, shards, verification, jobs, survives, open_restores]
      properties:
        disks: {$ref: "#/components/schemas/Disks"}
        verdict: {enum: [ok, warning, critical]}
        reasons:
          type: array
          description: The worst first.
          items:
            required: [verdict, code, text, do, commands]
            properties: {verdict: {enum: [warning, critical]}, commands: {type: array, items: {type: string}}}
        causes:
          type: array
          description: The reasons, grouped under their causes. The worst first.
          items:
            required: [verdict, code, text, advice, commands, dangerous, effects]
            properties:
              dangerous: {$ref: "#/components/schemas/Dangerous"}
              effects: {type: array, items: {required: [verdict, code, text]}}
              impact: {type: string, description: What an outage means for clients. Absent without a leader.}
              errors: {type: array, items: {type: string}, description: The last errors of up to five data nodes that are down.}
        notes:
          type: array
          description: They do not change the verdict.
          items:
            required: [code, text, advice, commands]
            properties:
              statements: {type: array, items: {type: string}, description: InfluxQL that the advice refers to.}
        reported_by: {type: string}
        servers:
          type: array
          items:
            required: [http_address, tcp_address, role, state]
            properties:
              role: {enum: [leader, follower, learner]}
              state: {enum: [up, down]}
              version: {type: string}
              certificate_expires: {type: string, description: RFC 3339; absent without TLS.}
              tie-breaker: {type: boolean, description: Present if the server announces that role.}
        data_nodes:
          type: array
          items:
            required: [id, tcp_address, http_address, state, shards, bytes]
            properties:
              state: {enum: [up, busy, hung, draining, full, refused, down]}
              conditions: {type: array, items: {type: string}, description: As docs/internals/conditions.md names them.}
              gateway: {type: boolean, description: Present if its last response to a ping came through a gateway.}
              unfit-for-shards: {type: string, description: A condition that keeps it from receiving shards. Absent if none does.}
              unfit_for_clients: {type: string, description: The worst of its conditions that bar clients. Absent if none does.}
              problem: {type: string}
              version: {type: string}
              capacity: {type: integer, description: "Bytes, from the label."}
              user_bytes: {type: integer, description: Without _internal.}
              certificate_expires: {type: string, description: The earlier one of its two ports. RFC 3339; absent without TLS.}
              listing_age_seconds: {type: integer, description: Absent before the first listing.}
              workload: {$ref: "#/components/schemas/Workload"}
        shards:
          required: [total, healthy, under_replicated, unavailable, ownerless, replicated, verified, incomplete, conflicting, verified_percent]
          properties:
            healthy-but-lost: {type: integer, description: Those of `healthy` that have lost their points and were written again.}
          additionalProperties: {type: integer}
        verification: {enum: ["on", "off"]}
        verification_backlog:
          type: object
          description: As of the leader's last round. Absent before the first, and if verification is off.
          required: [shards, bytes, longest_wait_seconds, shards_at_rest, verified_at_rest, verified_at_rest_percent, busy_shards]
          properties:
            shards: {type: integer, description: Waiting for a comparison or in one.}
            bytes: {type: integer, description: The listed size of all their copies.}
            seconds: {type: integer, description: An estimate for comparing them. Absent if unknown.}
            longest_wait_seconds: {type: integer}
            shards_at_rest: {type: integer, description: Replicated shards without writes or jobs whose owners are up.}
            verified_at_rest: {type: integer}
            verified_at_rest_percent: {type: integer}
            busy_shards: {type: integer, description: Replicated shards that take writes.}
          additionalProperties: false
        statistics: {enum: ["on", "off"], description: Whether the leader reads the data nodes' /debug/vars periodically.}
        points-per-second: {type: number, description: "Counts each point once, without _internal. Absent until a data node has rates."}
        unchecked: {type: array, items: {type: string}, description: What the verdict does not cover.}
        jobs:
          type: array
          description: Those that have not ended.
          items:
            required: [id, name, state, shards_done, shards_running, percent, shards_total]
            properties:
              shards_done: {type: integer, description: The tasks that have ended with any result.}
              shards-failed: {type: integer, description: Those of `shards_done` that have failed or were refused.}
              shards-cancelled: {type: integer, description: Those of `shards_done` that were cancelled.}
              wait: {type: [object, "null"], description: As in `GET /jobs`.}
        survives:
          description: How many more may fail without loss of the quorum, or of a shard's last complete replica.
          required: [servers, data_nodes]
        last_backup: {required: [finished_at, age_seconds], description: Absent before the first complete backup.}
        open_restores: {type: array, items: {required: [id, backup, databases, is_idle]}}
      additionalProperties: false
    Workload:
      type: object
      description: Of one data node. The rates are absent until it has responded twice.
      required: [series, handoff_bytes, handoff_queues]
      properties:
        time: {type: string, description: "RFC 3339; in /workload."}
        age_seconds: {type: integer, description: In /cluster-status.}
        series: {type: integer}
        handoff_bytes: {type: integer}
        handoff_queues: {type: integer}
        points_per_second: {type: number}
        failed_writes_per_second: {type: number}
        queries_per_second: {type: number}
        query_seconds: {type: number, description: The mean duration of a query.}
      additionalProperties: false
    WorkloadHistory:
      type: object
      required: [statistics, reported_by, interval_seconds, data_nodes]
      properties:
        statistics: {enum: ["on", "off"]}
        reported_by: {type: string}
        interval_seconds: {type: integer}
        data_nodes:
          type: array
          items:
            required: [id, tcp_address, samples]
            properties: {samples: {type: array, items: {$ref: "#/components/schemas/Workload"}}}
      additionalProperties: false
    Users:
      type: object
      properties:
        users:
          type: array
          items:
            type: object
            required: [name]
            properties:
              name: {type: string}
              admin: {type: boolean, description: "Only for an admin, who is shown with every permission."}
              permissions: {$ref: "#/components/schemas/Permissions"}
              roles: {type: array, items: {type: string}}
            additionalProperties: false
      additionalProperties: false
    Roles:
      type: object
      properties:
        roles: {type: array, items: {$ref: "#/components/schemas/Role"}}
      additionalProperties: false
    Role:
      type: object
      required: [name]
      properties:
        name: {type: string}
        permissions: {$ref: "#/components/schemas/Permissions"}
        users: {type: array, items: {type: string}}
      additionalProperties: false
    Permissions:
      type: object
      description: By database; the key "" is cluster-wide.
      additionalProperties:
        type: array
        items:
          enum: [ViewAdmin, ViewChronograf, CreateDatabase, CreateUserAndRole, AddRemoveNode, DropDatabase, DropData,
                 ReadData, WriteData, Rebalance, ManageShard, ManageContinuousQuery, ManageQuery, ManageSubscription,
                 Monitor, CopyShard, KapacitorAPI, KapacitorConfigAPI, NoPermissions]
    UserChange:
      type: object
      required: [action, user]
      properties:
        action: {enum: [create, delete, change-password, add-permissions, remove-permissions]}
        user:
          type: object
          description: >-
            Every action needs `name`. `create` also needs `password` or a bcrypt `hash`, and may have `admin`, `permissions` and
            `roles`. `change-password` needs `password` or `hash`. `add-permissions` and `remove-permissions` need `permissions`.
          required: [name]
          properties:
            name: {type: string}
            password: {type: string}
            hash: {type: string, description: "A bcrypt hash, used if there is no password."}
            admin: {type: boolean, description: "For create. The default is false with permissions or roles, else by new-user-rights."}
            permissions: {$ref: "#/components/schemas/Permissions"}
            roles: {type: array, items: {type: string}, description: For create.}
    RoleChange:
      type: object
      required: [action, role]
      properties:
        action: {enum: [create, delete, add-users, remove-users, add-permissions, remove-permissions]}
        role: {$ref: "#/components/schemas/Role"}
