# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The admin service on port 8084. tests/openapi holds it against the service's routes and against running servers.
openapi: 3.1.0
info:
  title: Almanac admin service
  version: 0.13.0
  license: {name: Apache-2.0, identifier: Apache-2.0}
  description: |
    In every metadata server, on a loopback address unless `[admin] bind-address` says otherwise. `x-right`: `none`, or
    `add-remove-node-here`: an admin, the cluster token or the permission AddRemoveNode; with authentication off,
    callers on the same machine. What is not here gets a 404.
servers:
  - url: "{scheme}://{address}"
    variables:
      scheme: {default: http, enum: [http, https]}
      address: {default: "localhost:8084"}
security: [{bearer: []}, {basic: []}, {user: [], password: []}]

paths:
  /ping:
    get:
      operationId: ping
      summary: Checks that the service responds.
      x-right: none
      security: [{}]
      responses:
        "204":
          description: Yes.
          headers: &answered
            X-Influxdb-Version: {description: Of the server., required: true, schema: {type: string}}
  /ui/:
    get:
      operationId: console
      summary: The web console. Its scripts and styles are below this path, and contain no cluster data.
      x-right: none
      security: [{}]
      responses:
        "200": {description: The page., content: {text/html: {schema: {type: string}}}}
  /ui/api:
    get:
      operationId: consoleView
      summary: Forwards a read-only request to port 8091 with the caller's credentials and parameters.
      description: >-
        Needs the permission ViewAdmin, and that of the route. With authentication off, it is open to every caller. The response to
        Basic credentials has the header `Almanac-Console-Token`; `Authorization: Console TOKEN` then stands for them, on this route
        of this process only.
      x-right: view-admin
      parameters:
        - name: view
          in: query
          required: true
          description: The GET route of that name; `rebalance` is always a dry run.
          schema: {enum: [cluster-status, data-nodes, databases, events, health, jobs, meta-nodes, placement, rebalance, role, shard-map, shard-map/cell, status, usage, user, workload]}
          example: health
      responses:
        "200": &forwarded {description: The route's response., content: {application/json: {schema: {type: object}}}}
        "400": *forwarded
        "401": {$ref: "#/components/responses/Error"}
        "403": {$ref: "#/components/responses/Error"}
        "404": *forwarded
        "409": *forwarded
        "502": {<<: *forwarded, description: The meta server or the leader did not respond.}
        "503": *forwarded
  /ui/sign-out:
    post:
      operationId: consoleSignOut
      summary: Ends the console's tokens of one sign-in.
      description: >-
        A token names its sign-in. With Basic credentials, the header `Almanac-Console-Login` does: it holds a random number
        that the page sends with each request.
      x-right: authenticated
      responses:
        "200": {description: The tokens have ended., headers: *answered, content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Error"}
        "403": {$ref: "#/components/responses/Error"}
  /show:
    get:
      operationId: show
      summary: Data and meta nodes, as /show-cluster of port 8091.
      x-right: add-remove-node-here
      responses:
        "200":
          description: Lists are null where there are none.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/ShownCluster"}}}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Error"}
        "500": {$ref: "#/components/responses/Error"}
        "503": {$ref: "#/components/responses/Error"}
  /remove-meta:
    get:
      operationId: removeMetaByGet
      summary: Has a meta node removed by the leader, and wiped.
      x-right: add-remove-node-here
      parameters:
        - {name: metahttp, in: query, required: true, schema: {type: string}, example: "127.0.0.1:1"}
        - {name: force, in: query, description: Also if it does not answer., schema: {type: boolean, default: false}}
      responses: &removal
        "200":
          description: Removed.
          headers: *answered
          content: {application/json: {schema: {$ref: "#/components/schemas/Removed"}}}
        "400":
          $ref: "#/components/responses/Error"
          description: >-
            `metahttp` is malformed.
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Error"}
        "404":
          $ref: "#/components/responses/Error"
          description: >-
            `Meta node <addr> does not exist in cluster`. Check `influxd_ctl show`.
        "409":
          $ref: "#/components/responses/Error"
          description: >-
            The leader has refused, for example to keep the quorum. Follow the message.
        "500":
          $ref: "#/components/responses/Error"
          description: >-
            With `Almanac-Error: removed`, the server was removed, but its wipe failed. It wipes itself later. With `force`, this
            is only a warning.
        "502":
          $ref: "#/components/responses/Error"
          description: >-
            The server did not respond to a ping within 2 s, or the response came from another cluster. Start the server, or send
            `force=true`.
        "503":
          $ref: "#/components/responses/Error"
          description: >-
            With `Almanac-Error: not-done`, the server was not removed, because there was no leader within about 15 s; start the
            other servers, or recover the cluster. With `Almanac-Error: unknown-outcome`, the leader was lost during the removal;
            check `influxd_ctl show`, and then retry.
    post:
      operationId: removeMeta
      summary: The same.
      x-right: add-remove-node-here
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/Removal"}}
          application/x-www-form-urlencoded: {schema: {$ref: "#/components/schemas/Removal"}}
      responses: *removal

components:
  securitySchemes:
    bearer: {type: http, scheme: bearer, bearerFormat: JWT}
    basic: {type: http, scheme: basic}
    user: {type: apiKey, in: query, name: u}
    password: {type: apiKey, in: query, name: p}
  responses:
    Error: &error
      description: Why not.
      headers:
        <<: *answered
        X-Influxdb-Error: {description: The same text., schema: {type: string}}
        Almanac-Error: {description: What became of a failed removal., schema: {enum: [not-done, unknown-outcome, removed]}}
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    Unauthenticated:
      <<: *error
      description: No credentials, or wrong ones.
      headers:
        <<: *answered
        WWW-Authenticate: {required: true, schema: {const: 'Basic realm="InfluxDB"'}}
  schemas:
    Error:
      type: object
      required: [error]
      properties: {error: {type: string}, cause: {type: string}}
      additionalProperties: false
    Removal:
      type: object
      required: [metahttp]
      properties: {metahttp: {type: string}, force: {type: [boolean, string]}}
    Removed:
      type: object
      required: [removed, steps, warnings]
      properties:
        removed: {type: string}
        steps: {type: array, items: {type: string}}
        warnings: {type: array, items: {type: string}}
      additionalProperties: false
    ShownCluster:
      type: object
      required: [data, meta]
      properties:
        data: {type: [array, "null"], items: {$ref: "#/components/schemas/DataNode"}}
        meta: {type: [array, "null"], items: {$ref: "#/components/schemas/MetaNode"}}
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
