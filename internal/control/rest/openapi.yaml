openapi: 3.0.3
info:
  title: Weir REST API
  version: "1"
  description: |
    Observes and controls one running Weir job. The routes with the tags `job` and `operations` are compatible with the
    clients of Apache Flink. The routes under `/weir` are Weir's own. The routes of these three groups are also served
    with the prefix `/v1`. The files of the dashboard, at `/` and `/assets/`, are not part of the API.

    Times are milliseconds since the Unix epoch, lengths of time are milliseconds, and sizes are bytes. In the routes
    for Flink's clients, a time is -1 if the event has not happened. Under `/weir`, an unknown value is absent, rates
    are per second, and rates and shares cover the last five seconds.

    Later versions may add routes and members. A client must ignore members that it does not know.
servers:
  - url: /
    description: The job that serves this document.
tags:
  - {name: job, description: The state of the job.}
  - {name: operations, description: "Checkpoints, savepoints, stopping and canceling."}
  - {name: weir, description: "Diagnosis, history and inspection. These routes have no job id, so a client can follow a job from one process to the next."}
  - {name: service, description: "Probes, metrics and this document."}
security:
  - token: []
  - {}

paths:
  /overview:
    get:
      operationId: getOverview
      tags: [job]
      summary: The process, described as a cluster with one job
      responses:
        "200": {description: The overview., content: {application/json: {schema: {$ref: "#/components/schemas/Overview"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Busy"}
  /config:
    get:
      operationId: getConfig
      tags: [job]
      summary: The version and time zone of the process
      responses:
        "200": {description: The settings., content: {application/json: {schema: {$ref: "#/components/schemas/Config"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Busy"}
  /jobs:
    get:
      operationId: listJobs
      tags: [job]
      summary: The id and state of the job
      responses:
        "200": {description: A list with one job., content: {application/json: {schema: {$ref: "#/components/schemas/Jobs"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Busy"}
  /jobs/overview:
    get:
      operationId: listJobSummaries
      tags: [job]
      summary: The id, name, state and times of the job
      responses:
        "200": {description: A list with one job., content: {application/json: {schema: {$ref: "#/components/schemas/JobsOverview"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Busy"}
  /jobs/{job}:
    parameters:
      - $ref: "#/components/parameters/Job"
    get:
      operationId: getJob
      tags: [job]
      summary: The job with its stages, counts and problems
      responses:
        "200": {description: The job., content: {application/json: {schema: {$ref: "#/components/schemas/Job"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "429": {$ref: "#/components/responses/Busy"}
    patch:
      operationId: cancelJob
      tags: [operations]
      summary: Cancel the job without a snapshot
      description: The request is idempotent until the job has ended.
      parameters:
        - {name: mode, in: query, schema: {type: string, enum: [cancel], default: cancel}}
      responses:
        "202": {description: The job is being canceled., content: {application/json: {schema: {$ref: "#/components/schemas/Empty"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "429": {$ref: "#/components/responses/Busy"}
  /jobs/{job}/status:
    parameters:
      - $ref: "#/components/parameters/Job"
    get:
      operationId: getJobStatus
      tags: [job]
      summary: The state of the job
      responses:
        "200": {description: The state., content: {application/json: {schema: {$ref: "#/components/schemas/Status"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "429": {$ref: "#/components/responses/Busy"}
  /jobs/{job}/plan:
    parameters:
      - $ref: "#/components/parameters/Job"
    get:
      operationId: getPlan
      tags: [job]
      summary: The graph of the job's stages
      responses:
        "200": {description: The plan., content: {application/json: {schema: {$ref: "#/components/schemas/PlanDocument"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "429": {$ref: "#/components/responses/Busy"}
  /jobs/{job}/exceptions:
    parameters:
      - $ref: "#/components/parameters/Job"
    get:
      operationId: getExceptions
      tags: [job]
      summary: The failures of the job, including those of earlier attempts
      responses:
        "200": {description: The failures., content: {application/json: {schema: {$ref: "#/components/schemas/Exceptions"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "429": {$ref: "#/components/responses/Busy"}
  /jobs/{job}/checkpoints:
    parameters:
      - $ref: "#/components/parameters/Job"
    get:
      operationId: getCheckpoints
      tags: [job]
      summary: Counts, statistics and the last 100 snapshots
      responses:
        "200": {description: The snapshots., content: {application/json: {schema: {$ref: "#/components/schemas/Checkpoints"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "429": {$ref: "#/components/responses/Busy"}
    post:
      operationId: triggerCheckpoint
      tags: [operations]
      summary: Take a checkpoint
      description: Poll `/jobs/{job}/checkpoints/{trigger}` for the result.
      requestBody:
        content: {application/json: {schema: {$ref: "#/components/schemas/CheckpointRequest"}}}
      responses:
        "202": {$ref: "#/components/responses/Started"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/TooSlow"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
  /jobs/{job}/checkpoints/config:
    parameters:
      - $ref: "#/components/parameters/Job"
    get:
      operationId: getCheckpointConfig
      tags: [job]
      summary: The effective checkpoint options
      responses:
        "200": {description: The options., content: {application/json: {schema: {$ref: "#/components/schemas/CheckpointConfig"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "429": {$ref: "#/components/responses/Busy"}
  /jobs/{job}/checkpoints/{trigger}:
    parameters:
      - $ref: "#/components/parameters/Job"
      - $ref: "#/components/parameters/Trigger"
    get:
      operationId: getCheckpointResult
      tags: [operations]
      summary: The result of a checkpoint
      responses:
        "200": {$ref: "#/components/responses/Progress"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "429": {$ref: "#/components/responses/Busy"}
  /jobs/{job}/savepoints:
    parameters:
      - $ref: "#/components/parameters/Job"
    post:
      operationId: triggerSavepoint
      tags: [operations]
      summary: Take a savepoint and keep running
      description: Poll `/jobs/{job}/savepoints/{trigger}` for the result.
      requestBody:
        content: {application/json: {schema: {$ref: "#/components/schemas/SavepointRequest"}}}
      responses:
        "202": {$ref: "#/components/responses/Started"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/TooSlow"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
  /jobs/{job}/savepoints/{trigger}:
    parameters:
      - $ref: "#/components/parameters/Job"
      - $ref: "#/components/parameters/Trigger"
    get:
      operationId: getSavepointResult
      tags: [operations]
      summary: The result of a savepoint or of a stop
      responses:
        "200": {$ref: "#/components/responses/Progress"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "429": {$ref: "#/components/responses/Busy"}
  /jobs/{job}/stop:
    parameters:
      - $ref: "#/components/parameters/Job"
    post:
      operationId: triggerStop
      tags: [operations]
      summary: Take a savepoint and stop the job
      description: >-
        Poll `/jobs/{job}/savepoints/{trigger}` for the result. After the job has ended, the process waits up to five
        seconds for a client to fetch the result.
      requestBody:
        content: {application/json: {schema: {$ref: "#/components/schemas/StopRequest"}}}
      responses:
        "202": {$ref: "#/components/responses/Started"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/TooSlow"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
  /savepoint-disposal:
    post:
      operationId: triggerDisposal
      tags: [operations]
      summary: Delete a savepoint that no job needs
      description: Poll `/savepoint-disposal/{trigger}` for the result.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/DisposalRequest"}}}
      responses:
        "202": {$ref: "#/components/responses/Started"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/TooSlow"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Busy"}
  /savepoint-disposal/{trigger}:
    parameters:
      - $ref: "#/components/parameters/Trigger"
    get:
      operationId: getDisposalResult
      tags: [operations]
      summary: The result of deleting a savepoint
      responses:
        "200": {$ref: "#/components/responses/Progress"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "429": {$ref: "#/components/responses/Busy"}

  /weir/status:
    get:
      operationId: getReport
      tags: [weir]
      summary: The diagnosis and the current figures of the job
      responses:
        "200": {description: The report., content: {application/json: {schema: {$ref: "#/components/schemas/Report"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Busy"}
  /weir/history:
    get:
      operationId: getHistory
      tags: [weir]
      summary: The metrics of the last hour
      description: The last five minutes have a point every second, and the rest of the hour a point every five seconds.
      parameters:
        - {name: since, in: query, description: Return only the points after this time., schema: {type: integer, format: int64}}
      responses:
        "200": {description: The history., content: {application/json: {schema: {$ref: "#/components/schemas/History"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Busy"}
  /weir/snapshots:
    get:
      operationId: getSnapshots
      tags: [weir]
      summary: Checkpoints and savepoints with the phases of each stage
      description: A job that ends within 5 s of a request waits for the rest of that time for one more, so that a client that polls sees the last snapshot.
      responses:
        "200": {description: The snapshots., content: {application/json: {schema: {$ref: "#/components/schemas/Snapshots"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Busy"}
  /weir/attempts:
    get:
      operationId: getAttempts
      tags: [weir]
      summary: The attempts of this process with their errors
      responses:
        "200": {description: The attempts., content: {application/json: {schema: {$ref: "#/components/schemas/Attempts"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Busy"}
  /weir/sample:
    get:
      operationId: getSample
      tags: [weir]
      summary: Records that pass an edge
      description: >-
        Watches the edge until `records` records have passed and 500 ms are over, but at most for the time `wait`.
        Returns a uniform random sample of those records, in the order in which they passed. If another client is
        sampling the edge, the request first waits for its turn, also at most for the time `wait`.
      parameters:
        - {name: edge, in: query, required: true, description: The `id` of an edge in `/weir/status`., schema: {type: string}}
        - {name: records, in: query, description: The number of records to wait for., schema: {type: integer, minimum: 1, maximum: 200, default: 20}}
        - {name: wait, in: query, description: The longest wait in milliseconds., schema: {type: integer, minimum: 1, maximum: 10000, default: 2000}}
      responses:
        "200": {description: The sample., content: {application/json: {schema: {$ref: "#/components/schemas/Sample"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "429": {$ref: "#/components/responses/Busy"}
  /weir/state/{operator}:
    get:
      operationId: getKeyState
      tags: [weir]
      summary: The state of one key
      description: >-
        Reads the keyed state of an operator, or a row of a served table, whose state is named `rows`.
        Nothing in a value is masked. A read of a large value waits
        while other reads hold the memory that it needs.
      parameters:
        - {name: operator, in: path, required: true, description: The `id` of an operator with `readable-states` in `/weir/status`., schema: {type: string}}
        - {name: key, in: query, required: true, description: "A string or a number as it is, a time in RFC 3339, bytes in hexadecimal or as a UUID, a struct as JSON, or the key type's own text or JSON.", schema: {type: string}}
        - {name: state, in: query, description: The state to read. The default is all readable states., schema: {type: string}}
        - {name: committed, in: query, description: "If true, waits for the next checkpoint and returns its values.", schema: {type: boolean, default: false}}
        - {name: wait, in: query, description: The longest wait in milliseconds., schema: {type: integer, minimum: 1, maximum: 50000, default: 30000}}
      responses:
        "200": {description: The values., content: {application/json: {schema: {$ref: "#/components/schemas/KeyState"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {description: "The job is not running or is loading, or `wait` has passed.", content: {application/json: {schema: {$ref: "#/components/schemas/Errors"}}}}
        "507": {description: The values do not fit into the free memory of the process., content: {application/json: {schema: {$ref: "#/components/schemas/Errors"}}}}
  /weir/state/{operator}/rows:
    get:
      operationId: getRows
      tags: [weir]
      summary: A page of a served table
      description: >-
        Lists rows in the order of their keys. All rows of a page belong to one consistent state of the table.
        Nothing in a key or a value is masked.
        The answer is 400 for an unsupported parameter that asks for other rows, such as `offset=30` or `committed=true`.
      parameters:
        - {name: operator, in: path, required: true, description: The `id` of an operator with `served` in `/weir/status`., schema: {type: string}}
        - {name: from, in: query, description: "The lowest key, written like the parameter `key` of `/weir/state/{operator}`.", schema: {type: string}}
        - {name: to, in: query, description: The lowest key above the range., schema: {type: string}}
        - {name: prefix, in: query, description: The first fields of a struct key as a JSON array., schema: {type: string}}
        - {name: descending, in: query, description: "If true, the highest key comes first.", schema: {type: boolean, default: false}}
        - {name: cursor, in: query, description: The member `next` of the previous page. Repeat the other parameters., schema: {type: string}}
        - {name: limit, in: query, description: The largest number of rows., schema: {type: integer, minimum: 1, maximum: 10000, default: 100}}
        - {name: sync, in: query, description: "If true, waits until the table has everything that PostgreSQL and Kafka had committed.", schema: {type: boolean, default: false}}
        - {name: wait, in: query, description: The longest wait in milliseconds., schema: {type: integer, minimum: 1, maximum: 50000, default: 30000}}
      responses:
        "200": {description: The rows., content: {application/json: {schema: {$ref: "#/components/schemas/Rows"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "429": {$ref: "#/components/responses/Busy"}
        "503": {description: "The job is not running or is loading, a source does not answer, or `wait` has passed.", content: {application/json: {schema: {$ref: "#/components/schemas/Errors"}}}}
        "507": {description: The rows do not fit into the free memory of the process., content: {application/json: {schema: {$ref: "#/components/schemas/Errors"}}}}
  /weir/profile:
    get:
      operationId: getProfile
      tags: [weir]
      summary: A CPU profile, divided by operator
      description: >-
        Profiles the process for the time `duration`.
      parameters:
        - {name: duration, in: query, description: The length of the profile in milliseconds., schema: {type: integer, minimum: 1, maximum: 30000, default: 5000}}
      responses:
        "200": {description: The profile., content: {application/json: {schema: {$ref: "#/components/schemas/Profile"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Conflict"}
        "429": {$ref: "#/components/responses/Busy"}

  /healthz:
    get:
      operationId: getLiveness
      tags: [service]
      summary: The liveness probe
      security: []
      responses:
        "200": {description: The process responds., content: {text/plain: {schema: {type: string}}}}
        "403": {$ref: "#/components/responses/Forbidden"}
  /readyz:
    get:
      operationId: getReadiness
      tags: [service]
      summary: The readiness probe
      description: The first line of the body is the state of the job. Each further line is a problem.
      security: []
      parameters:
        - {name: standby, in: query, description: "If true, a standby that can use its storage is ready too.", schema: {type: boolean, default: false}}
        - {name: warm, in: query, description: "Like standby, but a standby with a local copy is ready only while that copy keeps up with the checkpoints.", schema: {type: boolean, default: false}}
        - {name: compatible, in: query, description: "Like standby, but a standby is ready only once it has found that it can restore the leader's checkpoint.", schema: {type: boolean, default: false}}
      responses:
        "200": {description: The job is ready., content: {text/plain: {schema: {type: string}}}}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {description: "The job is not running, or an operator is retrying.", content: {text/plain: {schema: {type: string}}}}
  /metrics:
    get:
      operationId: getMetrics
      tags: [service]
      summary: The metrics for Prometheus
      security: []
      responses:
        "200": {description: The metrics in Prometheus's text format., content: {text/plain: {schema: {type: string}}}}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Busy"}
  /openapi.yaml:
    get:
      operationId: getDescription
      tags: [service]
      summary: This document
      responses:
        "200": {description: The OpenAPI description., content: {application/yaml: {}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Busy"}

components:
  securitySchemes:
    token:
      type: http
      scheme: bearer
      description: The job's configured or generated token. Only a job with `http.authentication=none` accepts requests without it.

  parameters:
    Job:
      name: job
      in: path
      required: true
      description: The id of the job, from `/jobs`. Each process that runs the job has a new id.
      schema: {$ref: "#/components/schemas/ID"}
    Trigger:
      name: trigger
      in: path
      required: true
      description: The `request-id` of the operation. Results are kept for at least five minutes.
      schema: {$ref: "#/components/schemas/ID"}

  responses:
    Started:
      description: The operation has started, or the request repeats a known `triggerId`.
      content: {application/json: {schema: {$ref: "#/components/schemas/Accepted"}}}
    Progress:
      description: The operation is in progress, has succeeded or has failed.
      content: {application/json: {schema: {$ref: "#/components/schemas/TriggerStatus"}}}
    BadRequest:
      description: A parameter or the body is invalid, or the job is not configured for the operation.
      content: {application/json: {schema: {$ref: "#/components/schemas/Errors"}}}
    Unauthorized:
      description: The request lacks the job's token.
      content: {application/json: {schema: {$ref: "#/components/schemas/Errors"}}}
    Forbidden:
      description: >-
        The request is cross-origin, names a foreign host on a loopback address, or names a path outside
        `http.savepoint-dirs`.
      content:
        application/json: {schema: {$ref: "#/components/schemas/Errors"}}
        text/plain: {schema: {type: string}}
    NotFound:
      description: The job, operation, edge, operator or state is unknown.
      content: {application/json: {schema: {$ref: "#/components/schemas/Errors"}}}
    Conflict:
      description: >-
        The job is not running or still needs the savepoint; another sample of the edge or another profile is in
        progress; or the `triggerId` belongs to a failed operation or to another kind of operation.
      content: {application/json: {schema: {$ref: "#/components/schemas/Errors"}}}
    TooSlow:
      description: The request did not arrive in time.
      content: {application/json: {schema: {$ref: "#/components/schemas/Errors"}}}
    TooLarge:
      description: The body of the request is larger than 1 MiB.
      content: {application/json: {schema: {$ref: "#/components/schemas/Errors"}}}
    Busy:
      description: Too many requests or operations are in progress. Try again later.
      content: {application/json: {schema: {$ref: "#/components/schemas/Errors"}}}

  schemas:
    ID:
      description: 32 hexadecimal digits.
      type: string
      pattern: "^[0-9a-f]{32}$"
    Empty:
      description: An object without members.
      type: object
    Errors:
      type: object
      required: [errors]
      properties:
        errors: {type: array, minItems: 1, items: {type: string}, description: Messages with the cause and the remedy.}
    JobState:
      description: A starting or standby job is `INITIALIZING`, a stopped job `SUSPENDED` and a drained job `FINISHED`.
      type: string
      enum: [INITIALIZING, RUNNING, RESTARTING, CANCELLING, FINISHED, SUSPENDED, CANCELED, FAILED]
    StateCounts:
      description: A count for each of Flink's subtask states, such as `RUNNING`. All subtasks follow the state of the job.
      type: object
      additionalProperties: {type: integer}

    Overview:
      type: object
      required: [taskmanagers, slots-total, slots-available, jobs-running, jobs-finished, jobs-cancelled, jobs-failed, flink-version, flink-commit]
      properties:
        taskmanagers: {type: integer, description: Always 1.}
        slots-total: {type: integer, description: The largest parallelism of any stage.}
        slots-available: {type: integer, description: Always 0.}
        jobs-running: {type: integer, description: 1 until the job has ended.}
        jobs-finished: {type: integer, description: 1 if the job has finished or was stopped.}
        jobs-cancelled: {type: integer, description: 1 if the job was canceled.}
        jobs-failed: {type: integer, description: 1 if the job has failed.}
        flink-version: {type: string, description: The word `Weir` and Weir's version.}
        flink-commit: {type: string, description: Always empty.}
    Config:
      type: object
      required: [refresh-interval, timezone-name, timezone-offset, flink-version, flink-revision, features]
      properties:
        refresh-interval: {type: integer, format: int64, description: The suggested interval for polling in milliseconds.}
        timezone-name: {type: string, description: The time zone of the process.}
        timezone-offset: {type: integer, description: The offset from UTC in milliseconds.}
        flink-version: {type: string, description: The word `Weir` and Weir's version.}
        flink-revision: {type: string, description: Always empty.}
        features: {$ref: "#/components/schemas/Features"}
    Features:
      description: Flink's optional features. Only `web-cancel` is true.
      type: object
      required: [web-submit, web-cancel, web-rescale, web-history]
      properties:
        web-submit: {type: boolean}
        web-cancel: {type: boolean}
        web-rescale: {type: boolean}
        web-history: {type: boolean}
    Jobs:
      type: object
      required: [jobs]
      properties:
        jobs: {type: array, items: {$ref: "#/components/schemas/JobStatus"}}
    JobStatus:
      type: object
      required: [id, status]
      properties:
        id: {$ref: "#/components/schemas/ID"}
        status: {$ref: "#/components/schemas/JobState"}
    Status:
      type: object
      required: [status]
      properties:
        status: {$ref: "#/components/schemas/JobState"}
    JobsOverview:
      type: object
      required: [jobs]
      properties:
        jobs: {type: array, items: {$ref: "#/components/schemas/JobSummary"}}
    JobSummary:
      type: object
      required: [jid, name, state, start-time, end-time, duration, last-modification, tasks, pending-operators]
      properties:
        jid: {$ref: "#/components/schemas/ID"}
        name: {type: string}
        state: {$ref: "#/components/schemas/JobState"}
        start-time: {type: integer, format: int64, description: When the process began to run the job.}
        end-time: {type: integer, format: int64, description: "When the job ended, or -1."}
        duration: {type: integer, format: int64, description: Milliseconds from the start until now or until the end.}
        last-modification: {type: integer, format: int64, description: When the state last changed.}
        tasks:
          description: The number of subtasks in `total` and in each of Flink's subtask states, such as `running`.
          type: object
          additionalProperties: {type: integer}
        pending-operators: {type: integer, description: Always 0.}
    Job:
      type: object
      required: [jid, name, isStoppable, state, job-type, start-time, end-time, duration, maxParallelism, now, timestamps, vertices, status-counts, plan, pending-operators, records-late, records-skipped, problems]
      properties:
        jid: {$ref: "#/components/schemas/ID"}
        name: {type: string}
        isStoppable: {type: boolean, description: True while the job is running.}
        state: {$ref: "#/components/schemas/JobState"}
        job-type: {type: string, enum: [STREAMING]}
        start-time: {type: integer, format: int64, description: When the process began to run the job.}
        end-time: {type: integer, format: int64, description: "When the job ended, or -1."}
        duration: {type: integer, format: int64, description: Milliseconds from the start until now or until the end.}
        maxParallelism: {type: integer, description: Always -1. Each vertex has its own value.}
        now: {type: integer, format: int64, description: The time of the answer.}
        timestamps:
          description: When the job entered `INITIALIZING` and its current state. The other states have the value 0.
          type: object
          additionalProperties: {type: integer, format: int64}
        vertices: {type: array, items: {$ref: "#/components/schemas/Vertex"}, description: The stages in topological order.}
        status-counts: {$ref: "#/components/schemas/StateCounts"}
        plan: {$ref: "#/components/schemas/Plan"}
        pending-operators: {type: integer, description: Always 0.}
        records-late: {type: integer, format: int64, description: The number of records dropped as late.}
        records-skipped: {type: integer, format: int64, description: The number of records skipped after an error.}
        problems: {type: array, items: {$ref: "#/components/schemas/JobProblem"}}
    JobProblem:
      description: A condition that blocks progress without failing the job.
      type: object
      required: [kind, since, message]
      properties:
        kind: {type: string, description: "`retrying` or `event time stalled`. Later versions may add kinds."}
        operator: {type: string}
        since: {type: integer, format: int64, description: When the condition began.}
        message: {type: string}
    Vertex:
      description: A stage, which is a chain of operators that pass records by direct call.
      type: object
      required: [id, slotSharingGroupId, name, parallelism, maxParallelism, status, start-time, end-time, duration, tasks, metrics]
      properties:
        id: {$ref: "#/components/schemas/ID"}
        slotSharingGroupId: {$ref: "#/components/schemas/ID"}
        name: {type: string, description: The names of the operators.}
        parallelism: {type: integer}
        maxParallelism: {type: integer, description: The number of key groups.}
        status: {type: string, enum: [CREATED, RUNNING, FINISHED, CANCELED, FAILED]}
        start-time: {type: integer, format: int64, description: That of the job.}
        end-time: {type: integer, format: int64, description: That of the job.}
        duration: {type: integer, format: int64, description: That of the job.}
        tasks: {$ref: "#/components/schemas/StateCounts"}
        metrics: {$ref: "#/components/schemas/VertexMetrics"}
    VertexMetrics:
      description: Sums over the subtasks in the current attempt. The members that end in `-complete` are always true.
      type: object
      required: [read-bytes, read-bytes-complete, write-bytes, write-bytes-complete, read-records, read-records-complete, write-records, write-records-complete, accumulated-backpressured-time, accumulated-idle-time, accumulated-busy-time]
      properties:
        read-bytes: {type: integer, format: int64, description: Always 0.}
        read-bytes-complete: {type: boolean}
        write-bytes: {type: integer, format: int64, description: Always 0.}
        write-bytes-complete: {type: boolean}
        read-records: {type: integer, format: int64, description: Records received from other stages.}
        read-records-complete: {type: boolean}
        write-records: {type: integer, format: int64, description: Records sent to other stages.}
        write-records-complete: {type: boolean}
        accumulated-backpressured-time: {type: integer, format: int64, description: Milliseconds spent waiting for a later stage.}
        accumulated-idle-time: {type: integer, format: int64, description: Milliseconds spent waiting for input.}
        accumulated-busy-time: {type: integer, format: int64, description: Milliseconds spent working.}
    PlanDocument:
      type: object
      required: [plan]
      properties:
        plan: {$ref: "#/components/schemas/Plan"}
    Plan:
      type: object
      required: [jid, name, type, nodes]
      properties:
        jid: {$ref: "#/components/schemas/ID"}
        name: {type: string}
        type: {type: string, enum: [STREAMING]}
        nodes: {type: array, items: {$ref: "#/components/schemas/PlanNode"}}
    PlanNode:
      description: A stage. It has the same id as its vertex.
      type: object
      required: [id, parallelism, operator, operator_strategy, description, optimizer_properties]
      properties:
        id: {$ref: "#/components/schemas/ID"}
        parallelism: {type: integer}
        operator: {type: string, description: The kind of the first operator.}
        operator_strategy: {type: string, description: Always empty.}
        description: {type: string, description: "The names of the operators, escaped for HTML."}
        optimizer_properties: {$ref: "#/components/schemas/Empty"}
        inputs: {type: array, items: {$ref: "#/components/schemas/PlanInput"}, description: Absent for a source.}
    PlanInput:
      type: object
      required: [num, id, ship_strategy, exchange]
      properties:
        num: {type: integer, description: The index of the input.}
        id: {$ref: "#/components/schemas/ID"}
        ship_strategy: {type: string, description: "The partitioning in capitals, such as `HASH`."}
        exchange: {type: string, enum: [pipelined_bounded]}
    Exceptions:
      type: object
      required: [root-exception, timestamp, truncated, all-exceptions, exceptionHistory]
      properties:
        root-exception: {type: string, description: "The last failure of the job, or empty."}
        timestamp: {type: integer, format: int64, description: "When the state of the job last changed, or 0 without a failure."}
        truncated: {type: boolean, description: Always false.}
        all-exceptions: {type: array, items: {$ref: "#/components/schemas/Empty"}, description: Always empty.}
        exceptionHistory: {$ref: "#/components/schemas/ExceptionHistory"}
    ExceptionHistory:
      type: object
      required: [entries, truncated]
      properties:
        entries: {type: array, items: {$ref: "#/components/schemas/ExceptionEntry"}, description: The newest first.}
        truncated: {type: boolean, description: True if older failures are omitted.}
    ExceptionEntry:
      type: object
      required: [exceptionName, stacktrace, timestamp, failureLabels, concurrentExceptions]
      properties:
        exceptionName: {type: string, description: The first line of the message.}
        stacktrace: {type: string, description: The whole message.}
        timestamp: {type: integer, format: int64, description: The time of the failure.}
        failureLabels: {$ref: "#/components/schemas/Empty"}
        concurrentExceptions: {type: array, items: {$ref: "#/components/schemas/Empty"}, description: Always empty.}

    Checkpoints:
      type: object
      required: [counts, summary, latest, history]
      properties:
        counts: {$ref: "#/components/schemas/Counts"}
        summary: {$ref: "#/components/schemas/Summary"}
        latest: {$ref: "#/components/schemas/Latest"}
        history: {type: array, items: {$ref: "#/components/schemas/Checkpoint"}, description: The newest first.}
    Counts:
      description: Numbers of snapshots since the process started.
      type: object
      required: [restored, total, in_progress, completed, failed]
      properties:
        restored: {type: integer, format: int64, description: The number of restores from a snapshot.}
        total: {type: integer, format: int64}
        in_progress: {type: integer, format: int64}
        completed: {type: integer, format: int64}
        failed: {type: integer, format: int64}
    Summary:
      description: Statistics of the members with the same names, over the completed snapshots in `history`.
      type: object
      required: [checkpointed_size, state_size, end_to_end_duration, alignment_buffered, processed_data, persisted_data]
      properties:
        checkpointed_size: {$ref: "#/components/schemas/Range"}
        state_size: {$ref: "#/components/schemas/Range"}
        end_to_end_duration: {$ref: "#/components/schemas/Range"}
        alignment_buffered: {$ref: "#/components/schemas/Range"}
        processed_data: {$ref: "#/components/schemas/Range"}
        persisted_data: {$ref: "#/components/schemas/Range"}
    Range:
      description: A distribution with nearest-rank percentiles. All members are 0 if there are no values.
      type: object
      required: [min, avg, max, p50, p90, p95, p99, p999]
      properties:
        min: {type: integer, format: int64}
        avg: {type: integer, format: int64}
        max: {type: integer, format: int64}
        p50: {type: integer, format: int64}
        p90: {type: integer, format: int64}
        p95: {type: integer, format: int64}
        p99: {type: integer, format: int64}
        p999: {type: integer, format: int64}
    Latest:
      description: The newest snapshot of each kind, or null.
      type: object
      required: [completed, savepoint, failed, restored]
      properties:
        completed: {nullable: true, allOf: [{$ref: "#/components/schemas/Checkpoint"}]}
        savepoint: {nullable: true, allOf: [{$ref: "#/components/schemas/Checkpoint"}]}
        failed: {nullable: true, allOf: [{$ref: "#/components/schemas/Checkpoint"}]}
        restored: {nullable: true, allOf: [{$ref: "#/components/schemas/Restored"}]}
    Checkpoint:
      description: A checkpoint or a savepoint.
      type: object
      required: [className, id, status, is_savepoint, trigger_timestamp, latest_ack_timestamp, checkpointed_size, state_size, end_to_end_duration, alignment_buffered, processed_data, persisted_data, num_subtasks, num_acknowledged_subtasks, checkpoint_type, tasks, discarded]
      properties:
        className: {type: string, enum: [in_progress, completed, failed]}
        id: {type: integer, format: int64}
        status: {type: string, enum: [IN_PROGRESS, COMPLETED, FAILED]}
        is_savepoint: {type: boolean}
        savepointFormat: {type: string, enum: [CANONICAL, NATIVE], description: Only for a savepoint.}
        trigger_timestamp: {type: integer, format: int64, description: When the snapshot began.}
        latest_ack_timestamp: {type: integer, format: int64, description: "When the snapshot completed, or -1."}
        checkpointed_size: {type: integer, format: int64, description: The bytes written for this snapshot.}
        state_size: {type: integer, format: int64, description: "The bytes of the snapshot, including the files of earlier checkpoints that it needs."}
        end_to_end_duration: {type: integer, format: int64, description: Milliseconds from the trigger until now or until the end.}
        alignment_buffered: {type: integer, format: int64, description: Always 0.}
        processed_data: {type: integer, format: int64, description: Always 0.}
        persisted_data: {type: integer, format: int64, description: Always 0.}
        num_subtasks: {type: integer}
        num_acknowledged_subtasks: {type: integer}
        checkpoint_type: {type: string, enum: [CHECKPOINT, SAVEPOINT]}
        tasks: {$ref: "#/components/schemas/Empty"}
        external_path: {type: string, description: The location of a completed snapshot.}
        discarded: {type: boolean, description: Always false.}
        failure_timestamp: {type: integer, format: int64, description: When the snapshot failed.}
        failure_message: {type: string, description: Why the snapshot failed.}
    Restored:
      description: The snapshot that the job last restored.
      type: object
      required: [id, restore_timestamp, is_savepoint, external_path]
      properties:
        id: {type: integer, format: int64}
        restore_timestamp: {type: integer, format: int64}
        is_savepoint: {type: boolean}
        external_path: {type: string}
    CheckpointConfig:
      type: object
      required: [mode, interval, timeout, min_pause, max_concurrent, externalization, state_backend, checkpoint_storage, unaligned_checkpoints, tolerable_failed_checkpoints, aligned_checkpoint_timeout, checkpoints_after_tasks_finish, state_changelog_enabled, changelog_periodic_materialization_interval, changelog_storage, checkpoint_directory, savepoint_directory]
      properties:
        mode: {type: string, enum: [exactly_once, at_least_once]}
        interval: {type: integer, format: int64, description: "Milliseconds between checkpoints, or 0 without periodic checkpoints."}
        timeout: {type: integer, format: int64, description: Milliseconds after which a snapshot fails.}
        min_pause: {type: integer, format: int64, description: The least milliseconds between two checkpoints.}
        max_concurrent: {type: integer, description: The most checkpoints in progress at a time.}
        externalization: {$ref: "#/components/schemas/Externalization"}
        state_backend: {type: string, description: "`heap` or `lsm`."}
        checkpoint_storage: {type: string, enum: [file, memory], description: Object storage counts as `file`.}
        unaligned_checkpoints: {type: boolean, description: Always false.}
        tolerable_failed_checkpoints: {type: integer, description: The number of consecutive failed checkpoints that do not fail the job.}
        aligned_checkpoint_timeout: {type: integer, format: int64, description: Always 0.}
        checkpoints_after_tasks_finish: {type: boolean, description: Always true.}
        state_changelog_enabled: {type: boolean, description: Always false.}
        changelog_periodic_materialization_interval: {type: integer, format: int64, description: Always 0.}
        changelog_storage: {type: string, description: Always empty.}
        checkpoint_directory: {type: string}
        savepoint_directory: {type: string, description: "The default directory for savepoints, or empty."}
    Externalization:
      type: object
      required: [enabled, delete_on_cancellation]
      properties:
        enabled: {type: boolean, description: False if checkpoints are deleted whenever the job ends.}
        delete_on_cancellation: {type: boolean, description: False if checkpoints are always retained.}

    TriggerID:
      description: >-
        32 hexadecimal digits, chosen by the client, that make the request idempotent. To retry a failed operation,
        use a new id.
      type: string
      pattern: "^[0-9a-f]{32}$"
    SavepointFormat:
      description: "`CANONICAL`, the default, is independent of the state backend. `NATIVE` uses the backend's own files."
      type: string
      enum: [CANONICAL, NATIVE]
    CheckpointRequest:
      type: object
      properties:
        checkpointType: {type: string, enum: [CONFIGURED, FULL, INCREMENTAL], description: "`CONFIGURED`, the default, or the type that the job uses."}
        triggerId: {$ref: "#/components/schemas/TriggerID"}
    SavepointRequest:
      type: object
      properties:
        target-directory: {type: string, description: The parent directory of the savepoint. The default is the job's savepoint directory.}
        cancel-job: {type: boolean, description: "Must be false. To stop with a savepoint, use `/jobs/{job}/stop`."}
        formatType: {$ref: "#/components/schemas/SavepointFormat"}
        triggerId: {$ref: "#/components/schemas/TriggerID"}
    StopRequest:
      type: object
      properties:
        targetDirectory: {type: string, description: The parent directory of the savepoint. The default is the job's savepoint directory.}
        drain: {type: boolean, description: "If true, event time advances to its end before the savepoint, so all windows fire."}
        formatType: {$ref: "#/components/schemas/SavepointFormat"}
        triggerId: {$ref: "#/components/schemas/TriggerID"}
    DisposalRequest:
      type: object
      required: [savepoint-path]
      properties:
        savepoint-path: {type: string}
    Accepted:
      type: object
      required: [request-id]
      properties:
        request-id: {$ref: "#/components/schemas/ID"}
    TriggerStatus:
      description: "`operation` is present once `status.id` is `COMPLETED`, also if the operation has failed."
      type: object
      required: [status]
      properties:
        status:
          type: object
          required: [id]
          properties:
            id: {type: string, enum: [IN_PROGRESS, COMPLETED]}
        operation: {$ref: "#/components/schemas/Operation"}
    Operation:
      description: >-
        The result of an operation. A successful disposal has no members. Flink's client cannot read a result together
        with a failure, and gets only the failure.
      type: object
      properties:
        location: {type: string, description: The path of a complete savepoint.}
        checkpointId: {type: integer, format: int64, description: The id of a completed checkpoint.}
        failure-cause: {$ref: "#/components/schemas/Failure"}
        published: {$ref: "#/components/schemas/Published"}
    Published:
      description: The event time up to which a stopped job has published its results. Flink's client does not get it.
      type: object
      required: [message]
      properties:
        until: {type: string, description: The value for `--publish-from` in RFC 3339 format. Absent if there is no exact time.}
        message: {type: string, description: A sentence with that time or with the reason why there is none.}
        partial: {$ref: "#/components/schemas/PartlyPublished"}
    PartlyPublished:
      description: >-
        A value for `--publish-from` that misses no result, and repeats results only in some sinks, such as a sink for dead
        letters. Present only if no time is exact for all sinks.
      type: object
      required: [until, repeating]
      properties:
        until: {type: string, description: The value in RFC 3339 format.}
        repeating: {type: array, items: {type: string}, description: The ids of the sinks that publish results again.}
    Failure:
      type: object
      required: [class, stack-trace, serialized-throwable]
      properties:
        class:
          description: >-
            `ending` if the job is stopping or has ended. `timeout` if the snapshot took too long. `uncommitted` if the
            savepoint at `location` is complete but its output is not known to be committed. Otherwise `error`.
          type: string
          enum: [error, ending, timeout, uncommitted]
        stack-trace: {type: string, description: The message with the cause and the remedy.}
        serialized-throwable: {type: string, format: byte, description: "The message as a serialized Java exception, for Flink's client."}

    Report:
      type: object
      required: [jid, name, state, time, started, attempt, restarts, health, findings, totals, checkpoint-interval, savepoint-directory, inspection, stages, operators, edges, splits, splits-omitted]
      properties:
        jid: {$ref: "#/components/schemas/ID"}
        name: {type: string}
        state: {$ref: "#/components/schemas/JobState"}
        time: {type: integer, format: int64, description: When the figures were read.}
        started: {type: integer, format: int64, description: When the process began to run the job.}
        attempt: {type: integer, format: int64, description: The number of the current attempt.}
        restarts: {type: integer, description: The number of restarts in this process.}
        health: {$ref: "#/components/schemas/Finding"}
        findings: {type: array, items: {$ref: "#/components/schemas/Finding"}, description: "The findings other than `health`, the most important first."}
        totals: {$ref: "#/components/schemas/Totals"}
        last-checkpoint: {$ref: "#/components/schemas/LastCheckpoint"}
        checkpoint-interval: {type: integer, format: int64, description: "Milliseconds between checkpoints, or 0 without periodic checkpoints."}
        savepoint-directory: {type: string, description: "The default directory for savepoints, or empty."}
        failed-record: {type: string, description: "The beginning of the record that caused the last failure, until a checkpoint completes."}
        flink-dashboard: {type: string, description: "The link to the job in Flink's dashboard. Present only if the `weir` tool describes a job on Flink."}
        inspection: {type: boolean, description: "True if the job serves samples, profiles and state, and false on Flink."}
        stages: {type: array, items: {$ref: "#/components/schemas/StageReport"}, description: In topological order.}
        operators: {type: array, items: {$ref: "#/components/schemas/OperatorReport"}, description: In topological order.}
        edges: {type: array, items: {$ref: "#/components/schemas/EdgeReport"}}
        calls: {type: array, items: {$ref: "#/components/schemas/CallReport"}, description: "In topological order. Each operator is in one call. Absent if each call is one operator that counts no rows."}
        splits: {type: array, items: {$ref: "#/components/schemas/SplitReport"}, description: "At most 1,000 splits: first the splits that hold event time, then those with the most pending records."}
        splits-omitted: {type: integer, description: The number of splits that `splits` omits.}
    Level:
      description: The severity of a finding. A job that is starting, standing by or has ended normally has `info`.
      type: string
      enum: [ok, info, warning, error]
    Finding:
      description: The result of a diagnostic rule. In `summary` and `advice`, backquotes enclose names, and everything else is plain text.
      type: object
      required: [level, rule, summary]
      properties:
        level: {$ref: "#/components/schemas/Level"}
        rule: {type: string, description: "The id of the rule, such as `healthy` or `hot-key`. Later versions may add rules."}
        summary: {type: string, description: One sentence.}
        advice: {type: string, description: Details and what to do.}
        operator: {type: string, description: The id of the operator that is the cause.}
        subtask: {type: integer, description: The index of the subtask that is the cause.}
    Totals:
      description: The figures of the whole job. The counts cover all attempts of the process.
      type: object
      required: [records-in, records-out, rate-in, rate-out, records-late, records-skipped, rate-late, rate-skipped]
      properties:
        records-in: {type: integer, format: int64, description: Records that the sources have read.}
        records-out: {type: integer, format: int64, description: Records that the sinks have received.}
        rate-in: {type: number, description: Records per second.}
        rate-out: {type: number, description: Records per second.}
        records-late: {type: integer, format: int64, description: Records dropped as late.}
        records-skipped: {type: integer, format: int64, description: Records skipped after an error.}
        rate-late: {type: number, description: Records per second.}
        rate-skipped: {type: number, description: Records per second.}
        pending: {type: integer, format: int64, description: Records that the sources have yet to read.}
        watermark: {type: integer, format: int64, description: The lowest watermark of any sink.}
        watermark-lag: {type: integer, format: int64, description: Milliseconds from the watermark to the wall clock.}
        state-bytes: {type: integer, format: int64, description: The sum over the operators.}
        memory-bytes: {type: integer, format: int64, description: The memory that keyed state uses.}
        memory-spent: {type: integer, format: int64, description: The part of the budget that is used up. It exceeds memory-bytes if the key tables have no room to double.}
        memory-budget: {type: integer, format: int64, description: The limit of that memory with the heap backend.}
    LastCheckpoint:
      description: The last checkpoint that this process has completed.
      type: object
      required: [id, completed, duration, bytes]
      properties:
        id: {type: integer, format: int64}
        completed: {type: integer, format: int64, description: When the checkpoint completed.}
        duration: {type: integer, format: int64, description: Milliseconds from the trigger to the completion.}
        bytes: {type: integer, format: int64}
    StageReport:
      type: object
      required: [id, operators, bottleneck, subtasks]
      properties:
        id: {type: string, description: The id of the stage's first operator.}
        operators: {type: array, items: {type: string}, description: The ids of the stage's operators.}
        bottleneck: {type: boolean, description: "True for at most one stage, which limits the rate of the job."}
        subtasks: {type: array, items: {$ref: "#/components/schemas/SubtaskReport"}, description: "One entry for each subtask, also while the job is not running."}
    SubtaskReport:
      description: One subtask of a stage. It was idle while it was neither busy nor back-pressured.
      type: object
      required: [busy, backpressured, rate]
      properties:
        busy: {type: number, minimum: 0, maximum: 1, description: The share of the time spent working.}
        backpressured: {type: number, minimum: 0, maximum: 1, description: The share of the time spent waiting for a later stage.}
        rate: {type: number, description: "Records per second that the first operator received or, for a source, emitted."}
        watermark: {type: integer, format: int64}
    OperatorReport:
      description: Sums over the subtasks of an operator. The counts cover the current attempt, except `records-skipped` and `outcomes`.
      type: object
      required: [id, name, kind, role, stage, site, records-in, records-out, rate-in, rate-out, records-late, records-skipped]
      properties:
        id: {type: string}
        name: {type: string}
        kind: {type: string}
        role: {type: string, enum: [source, operator, sink]}
        readable-states: {type: array, items: {type: string}, description: The states that `/weir/state` can read.}
        served: {type: boolean, description: "True for a served table, whose rows `/weir/state/{operator}/rows` lists."}
        key-fields: {type: array, items: {type: string}, description: "The fields of a served table's key, if that is a struct. Only such a table accepts a prefix."}
        stage: {type: string, description: The id of the operator's stage.}
        site: {type: string, description: "The location in the job's program, such as `job.go:12`."}
        records-in: {type: integer, format: int64}
        records-out: {type: integer, format: int64}
        rate-in: {type: number, description: Records per second.}
        rate-out: {type: number, description: Records per second.}
        records-late: {type: integer, format: int64, description: Records dropped as late.}
        records-skipped: {type: integer, format: int64, description: "The operator's part of `totals.records-skipped`."}
        watermark: {type: integer, format: int64, description: The lowest watermark of any subtask.}
        watermark-lag: {type: integer, format: int64, description: Milliseconds from the watermark to the wall clock.}
        state-bytes: {type: integer, format: int64, description: The stored size of the state in the last completed checkpoint.}
        memory-bytes: {type: integer, format: int64, description: The memory that the keyed state uses.}
        metrics: {$ref: "#/components/schemas/FunctionMetrics"}
        outcomes: {$ref: "#/components/schemas/Balance"}
    Balance:
      description: >-
        What has become of the records of an operator. Like the totals of the job, the counts cover all attempts of the
        process. Absent until the operator has run.
      type: object
      required: [records-in, records-out]
      properties:
        records-in: {type: integer, format: int64, description: Records that were sent to the operator.}
        second-in: {type: integer, format: int64, description: The part of `records-in` that was sent to the second input.}
        records-out: {type: integer, format: int64, description: "Records of the main output, or those that a sink has passed to its writer."}
        pairs: {type: integer, format: int64, description: The pairs that a join of streams has found. Absent for other operators.}
        reasons: {type: array, items: {$ref: "#/components/schemas/ReasonCount"}, description: The reasons above zero.}
        explanation: {type: string, description: Why the records in and out can differ by more than the reasons. Absent for a source.}
        watermark: {type: integer, format: int64, description: "The lowest watermark. Absent before the first watermark, and once event time has ended."}
        awaits-watermark: {type: boolean, description: True before the first watermark.}
    ReasonCount:
      description: The records of an operator that have no result, or a doubtful one, for one reason.
      type: object
      required: [reason, class, records, text, advice]
      properties:
        reason: {type: string, description: "The id of the reason, such as `late`. Later versions may add reasons."}
        class: {type: string, enum: [lost, doubtful, intended]}
        records: {type: integer, format: int64}
        text: {type: string, description: "The words that follow the number, such as `dropped as late`."}
        advice: {type: string, description: Details and what to do.}
    FunctionMetrics:
      description: >-
        The gauges and histograms of an operator's function over all its subtasks, ordered by name. Absent if the function
        has none, and in the report of a call.
      type: object
      required: [gauges, histograms, refused]
      properties:
        gauges: {type: array, items: {$ref: "#/components/schemas/GaugeReport"}}
        histograms: {type: array, items: {$ref: "#/components/schemas/HistogramReport"}}
        refused: {type: integer, format: int64, description: The requests for a gauge or a histogram that have exceeded a limit. The log has the cause.}
    GaugeReport:
      description: A gauge in the subtasks that have set it.
      type: object
      required: [name, sum, min, max]
      properties:
        name: {type: string}
        sum: {type: number}
        min: {type: number}
        max: {type: number}
    HistogramReport:
      description: The values that a histogram has observed in the current attempt.
      type: object
      required: [name, count, sum, buckets]
      properties:
        name: {type: string}
        count: {type: integer, format: int64, description: "All values, including those above the highest bound."}
        sum: {type: number}
        buckets: {type: array, items: {$ref: "#/components/schemas/Bucket"}, description: In ascending order.}
    Bucket:
      type: object
      required: [bound, count]
      properties:
        bound: {type: number}
        count: {type: integer, format: int64, description: "The values that do not exceed the bound, including those of all lower buckets."}
    CallReport:
      description: >-
        The operators that one call in the job's program has added, such as a join of tables, with their sinks for bad
        records. It has the members of an operator, and describes them as if they were one.
      type: object
      required: [id, name, kind, role, stage, site, records-in, records-out, rate-in, rate-out, records-late, records-skipped, operators]
      properties:
        id: {type: string, description: The id that the program gave to the call.}
        name: {type: string}
        kind: {type: string}
        role: {type: string, enum: [source, operator, sink]}
        operators: {type: array, items: {type: string}, description: "The ids of the call's operators, in topological order."}
        rows: {type: integer, format: int64, description: "The number of rows of the call's table. Absent if the call counts no rows, and until all operators are open."}
        readable-states: {type: array, items: {type: string}, description: Absent. See the operators.}
        served: {type: boolean, description: Absent. See the operators.}
        key-fields: {type: array, items: {type: string}, description: Absent. See the operators.}
        stage: {type: string, description: The stage of the operator that emits the results.}
        site: {type: string, description: "The location in the job's program, such as `job.go:12`."}
        records-in: {type: integer, format: int64, description: Records from other calls.}
        records-out: {type: integer, format: int64, description: The results.}
        rate-in: {type: number, description: Records per second.}
        rate-out: {type: number, description: Records per second.}
        records-late: {type: integer, format: int64, description: The sum over the operators.}
        records-skipped: {type: integer, format: int64, description: The sum over the operators.}
        watermark: {type: integer, format: int64, description: The lowest watermark of any operator.}
        watermark-lag: {type: integer, format: int64, description: Milliseconds from the watermark to the wall clock.}
        outcomes: {$ref: "#/components/schemas/Balance"}
        state-bytes: {type: integer, format: int64, description: The sum over the operators.}
        memory-bytes: {type: integer, format: int64, description: The sum over the operators.}
        metrics: {$ref: "#/components/schemas/FunctionMetrics"}
    EdgeReport:
      description: An edge between two operators, within a stage or between stages.
      type: object
      required: [id, from, to, partition, rate]
      properties:
        id: {type: string, description: The value for the parameter `edge` of `/weir/sample`.}
        from: {type: string, description: The id of an operator.}
        to: {type: string, description: The id of an operator.}
        tag: {type: string, description: The side output of `from`. Absent for the main output.}
        partition: {type: string, description: "`forward`, `hash`, `rebalance`, `broadcast`, `custom` or `global`."}
        rate: {type: number, description: Records per second.}
    SplitReport:
      description: A split that reports its lag, or that has the lowest watermark of a subtask.
      type: object
      required: [source, id, subtask, holds-event-time]
      properties:
        source: {type: string, description: The id of the source operator.}
        id: {type: string}
        subtask: {type: integer, description: The index of the subtask that reads the split.}
        pending: {type: integer, format: int64, description: Records that the subtask has yet to read.}
        watermark: {type: integer, format: int64, description: Known only for the split with the lowest watermark of each subtask.}
        holds-event-time: {type: boolean, description: True for the split with the lowest watermark of its source.}
    History:
      type: object
      required: [times, series]
      properties:
        times: {type: array, items: {type: integer, format: int64}, description: Ascending. Each series has one value for each time.}
        series: {type: array, items: {$ref: "#/components/schemas/Series"}}
    Series:
      description: One metric of a stage, of an operator or, if both are absent, of the job.
      type: object
      required: [metric, values]
      properties:
        metric:
          description: >-
            For the job `rate-in`, `rate-out`, `pending`, `watermark-lag`, `state-bytes`, `rate-late` or `rate-skipped`.
            For a stage `busy` or `backpressured`, of the subtask with the highest share. For an operator `rate-in`,
            `rate-out`, `watermark-lag` or `state-bytes`. The units are those of `/weir/status`.
          type: string
        stage: {type: string}
        operator: {type: string}
        values: {type: array, items: {type: number, nullable: true}, description: An unknown value is null.}
    Snapshots:
      type: object
      required: [snapshots]
      properties:
        snapshots: {type: array, items: {$ref: "#/components/schemas/Snapshot"}, description: "The snapshots in progress and the last 100 that have ended, the newest first."}
    Snapshot:
      description: A checkpoint or a savepoint.
      type: object
      required: [id, state, savepoint, path, triggered, duration, bytes, full-bytes, subtasks, acknowledged, stages]
      properties:
        id: {type: integer, format: int64}
        state: {type: string, enum: [in progress, completed, failed]}
        savepoint: {type: boolean}
        path: {type: string}
        triggered: {type: integer, format: int64, description: When the snapshot began.}
        duration: {type: integer, format: int64, description: Milliseconds from the trigger until now or until the end.}
        bytes: {type: integer, format: int64, description: The bytes written for this snapshot.}
        full-bytes: {type: integer, format: int64, description: "The bytes of the snapshot, including the files of earlier checkpoints that it needs."}
        subtasks: {type: integer}
        acknowledged: {type: integer, description: The number of subtasks that have stored their state.}
        failure: {type: string, description: Why the snapshot failed.}
        stages: {type: array, items: {$ref: "#/components/schemas/SnapshotStage"}, description: In topological order.}
    SnapshotStage:
      description: The part of one stage in a snapshot. `slowest` is the subtask that acknowledged last, if any has.
      type: object
      required: [stage, subtasks, acknowledged, bytes]
      properties:
        stage: {type: string}
        subtasks: {type: integer}
        acknowledged: {type: integer}
        bytes: {type: integer, format: int64}
        slowest: {$ref: "#/components/schemas/SnapshotPhases"}
    SnapshotPhases:
      description: The consecutive phases of one subtask in milliseconds, beginning at the trigger.
      type: object
      required: [subtask, wait, freeze, write]
      properties:
        subtask: {type: integer}
        wait: {type: number, description: Until the barrier has arrived on all inputs.}
        freeze: {type: number, description: "The subtask marks its state, flushes its sinks and processes no records."}
        write: {type: number, description: The state is encoded and stored.}
    Attempts:
      type: object
      required: [attempts]
      properties:
        attempts: {type: array, items: {$ref: "#/components/schemas/Attempt"}, description: "The last 100 attempts of this process, the newest first."}
    Attempt:
      type: object
      required: [number, started, state, failures]
      properties:
        number: {type: integer, format: int64, description: 0 if the attempt ended before the ledger gave it a number.}
        started: {type: integer, format: int64}
        ended: {type: integer, format: int64}
        state: {type: string, enum: [starting, running, failed, ended]}
        restored: {type: string, description: The path of the snapshot that the attempt restored.}
        failures: {type: array, items: {$ref: "#/components/schemas/AttemptFailure"}, description: "The last 10 errors, the newest first."}
    AttemptFailure:
      type: object
      required: [time, region, message]
      properties:
        time: {type: integer, format: int64}
        region: {type: boolean, description: True if the error restarted only a region and did not end the attempt.}
        message: {type: string}
        record: {type: string, description: The beginning of the record that caused the error.}
    Sample:
      type: object
      required: [edge, type, records]
      properties:
        edge: {type: string}
        type: {type: string, description: "The Go type of the first record, or empty if there is no record."}
        records: {type: array, items: {$ref: "#/components/schemas/SampleRecord"}}
    KeyState:
      type: object
      required: [found, states]
      properties:
        found: {type: boolean, description: True if `states` is not empty.}
        states: {type: object, additionalProperties: {}, description: The value of each requested state in which the key has one.}
    Rows:
      type: object
      required: [rows]
      properties:
        rows: {type: array, items: {$ref: "#/components/schemas/Row"}}
        next: {type: string, description: The `cursor` of the next page. The last page has none.}
    Row:
      type: object
      required: [key, value]
      properties:
        key: {description: The primary key.}
        value: {description: The row.}
    SampleRecord:
      type: object
      required: [subtask, text, truncated]
      properties:
        subtask: {type: integer, description: The index of the subtask that emitted the record.}
        event-time: {type: integer, format: int64}
        text: {type: string, description: The record in a format like JSON.}
        truncated: {type: boolean, description: True if `text` was cut to 2 KiB.}
    Profile:
      description: "`other` holds the samples of no operator, such as those of the garbage collector."
      type: object
      required: [duration, operators, other]
      properties:
        duration: {type: integer, format: int64, description: The length of the profile in milliseconds. It is shorter than requested if the job has ended.}
        operators: {type: array, items: {$ref: "#/components/schemas/OperatorProfile"}, description: "The operators that used the CPU, the largest user first."}
        other: {$ref: "#/components/schemas/Frame"}
    OperatorProfile:
      description: The samples of one operator, without those of the operators after it.
      type: object
      required: [operator, root]
      properties:
        operator: {type: string}
        root: {$ref: "#/components/schemas/Frame"}
    Frame:
      description: A node of a flame graph.
      type: object
      required: [name, value, children]
      properties:
        name: {type: string, description: The function.}
        value: {type: integer, format: int64, description: "The CPU time of the function in milliseconds, including its children."}
        children: {type: array, items: {$ref: "#/components/schemas/Frame"}}
