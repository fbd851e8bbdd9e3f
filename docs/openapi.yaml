# The socket API of Fairlead, for tools: generators of clients, validators, mock servers. docs/protocol.md explains it.
# Tests hold this file against the handlers, against the types of the answers, and against what a real agent answers.
openapi: 3.1.0
info:
  title: Fairlead socket API
  version: "1"
  license: {name: Apache-2.0, identifier: Apache-2.0}
  description: |
    HTTP/1.1 on two Unix sockets: one for apps (listen.socket), one for operators (listen.admin_socket, mode 0600). Each
    operation says in x-fairlead-sockets on which it is. The host in a URL does not matter.

    An error is {"error":{"code","message"}}. Besides the answers that are listed, any call can be answered 403 forbidden (the
    connection's user and group are not on the list of who may connect, publish or pull), 500 internal (a bug) and 503 overloaded
    (too many connections or large requests at once); a call that does not exist 404 not_found, one with another method 405
    method_not_allowed. What is no HTTP, and a head that is too large, is answered in plain text.

    Parameters, Fairlead- headers and JSON fields of requests that are not known are refused. Clients ignore fields of answers
    that they do not know: later versions add some.

    An NDJSON body is described as bytes, so that a generated client passes it on unchanged. Its x-itemSchema describes each line.
servers:
  - url: http://agent
    description: "through the Unix socket: curl --unix-socket /run/fairlead/agent.sock http://agent/v1/status"
tags:
  - {name: publish, description: Store messages}
  - {name: take, description: Take messages and settle them}
  - {name: steps, description: "Store the steps of a running job, so that it can resume"}
  - {name: topics, description: "Broadcasts, which are not stored"}
  - {name: read, description: Look at the agent and its queues}
  - {name: jobs, description: "Find, await and cancel single jobs"}
  - {name: control, description: What operators do}
  - {name: dead letters, description: Messages that were given up}
  - {name: schedules, description: Jobs that are published again and again}
  - {name: delayed, description: Messages that wait for their time}
paths:
  /v1/queues/{queue}/messages:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    post:
      operationId: publish
      tags: [publish]
      x-fairlead-sockets: [app]
      summary: "Store one message. The body is the payload, byte for byte"
      parameters:
        - {$ref: "#/components/parameters/Priority"}
        - {$ref: "#/components/parameters/MessageKey"}
        - {$ref: "#/components/parameters/Plan"}
        - {$ref: "#/components/parameters/Weight"}
        - {$ref: "#/components/parameters/Id"}
        - {$ref: "#/components/parameters/Encoding"}
        - {$ref: "#/components/parameters/Dedup"}
        - {$ref: "#/components/parameters/Kind"}
        - {$ref: "#/components/parameters/Lock"}
        - {$ref: "#/components/parameters/LockLimit"}
        - {$ref: "#/components/parameters/Replace"}
        - {$ref: "#/components/parameters/Delay"}
        - {$ref: "#/components/parameters/At"}
        - {$ref: "#/components/parameters/TTL"}
        - {$ref: "#/components/parameters/Cost"}
        - {$ref: "#/components/parameters/Timeout"}
        - {$ref: "#/components/parameters/Compress"}
        - {$ref: "#/components/parameters/ContentType"}
        - {$ref: "#/components/parameters/Traceparent"}
        - {$ref: "#/components/parameters/Tracestate"}
        - {$ref: "#/components/parameters/RunningDelivery"}
      requestBody: {$ref: "#/components/requestBodies/Payload"}
      responses:
        "201": {description: "stored, or stored before; answered after JetStream stored it", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Published"}}}}
        "400": {$ref: "#/components/responses/BadPublish"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/QueueFull"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/check:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    post:
      operationId: checkPublish
      tags: [publish]
      x-fairlead-sockets: [app]
      summary: "Answer as a publish would, but store and reserve nothing"
      description: "Earlier messages count only if they go to the same stream: delayed ones for a delayed message, and the others for any other."
      parameters:
        - {name: size, in: query, description: "the bytes of the payload", schema: {type: integer, format: int64, minimum: 0, default: 0}}
        - {name: ahead, in: query, description: "how many of this tenant's messages will be published to the queue first", schema: {type: integer, format: int64, minimum: 0, default: 0}}
        - {name: ahead_bytes, in: query, description: "the bytes of their payloads", schema: {type: integer, format: int64, minimum: 0, default: 0}}
        - {name: ahead_other_levels, in: query, description: "how many of those messages have another priority", schema: {type: integer, format: int64, minimum: 0, default: 0}}
        - {name: others, in: query, description: "how many of other tenants' messages will be published to the queue first", schema: {type: integer, format: int64, minimum: 0, default: 0}}
        - {name: others_bytes, in: query, description: "the bytes of their payloads", schema: {type: integer, format: int64, minimum: 0, default: 0}}
        - {$ref: "#/components/parameters/Priority"}
        - {$ref: "#/components/parameters/MessageKey"}
        - {$ref: "#/components/parameters/Plan"}
        - {$ref: "#/components/parameters/Weight"}
        - {$ref: "#/components/parameters/Id"}
        - {$ref: "#/components/parameters/Encoding"}
        - {$ref: "#/components/parameters/Dedup"}
        - {$ref: "#/components/parameters/Kind"}
        - {$ref: "#/components/parameters/Lock"}
        - {$ref: "#/components/parameters/LockLimit"}
        - {$ref: "#/components/parameters/Replace"}
        - {$ref: "#/components/parameters/Delay"}
        - {$ref: "#/components/parameters/At"}
        - {$ref: "#/components/parameters/TTL"}
        - {$ref: "#/components/parameters/Cost"}
        - {$ref: "#/components/parameters/Timeout"}
        - {$ref: "#/components/parameters/Compress"}
        - {$ref: "#/components/parameters/ContentType"}
        - {$ref: "#/components/parameters/Traceparent"}
        - {$ref: "#/components/parameters/Tracestate"}
        - {$ref: "#/components/parameters/RunningDelivery"}
      responses:
        "200": {description: "the publish would succeed", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Checked"}}}}
        "400": {$ref: "#/components/responses/BadPublish"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/QueueFull"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/batch:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    post:
      operationId: publishBatch
      tags: [publish]
      x-fairlead-sockets: [app]
      summary: "Store many messages. NDJSON in, a message a line; NDJSON out, a line for each in the same order"
      parameters:
        - {$ref: "#/components/parameters/RunningDelivery"}
      requestBody: {$ref: "#/components/requestBodies/Batch"}
      responses:
        "200": {description: "a line for each message; one bad line fails alone", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/x-ndjson: {schema: {type: string, format: binary}, x-itemSchema: {$ref: "#/components/schemas/BatchResult"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/events/{topic}:
    parameters:
      - {name: topic, in: path, required: true, schema: {type: string, maxLength: 128, pattern: "^[A-Za-z0-9_-]+(\\.[A-Za-z0-9_-]+){0,7}$"}, example: orders.created}
    post:
      operationId: emit
      tags: [publish]
      x-fairlead-sockets: [app]
      summary: "Store one event. Every queue that subscribes to the topic gets it as a job whose kind is the topic"
      description: "An id makes another event of the same tenant and topic a duplicate for two minutes. Application headers pass through. The other headers of a publish are refused."
      parameters:
        - {$ref: "#/components/parameters/MessageKey"}
        - {$ref: "#/components/parameters/Weight"}
        - {$ref: "#/components/parameters/Id"}
        - {$ref: "#/components/parameters/Encoding"}
        - {$ref: "#/components/parameters/Lock"}
        - {$ref: "#/components/parameters/LockLimit"}
        - {$ref: "#/components/parameters/Cost"}
        - {$ref: "#/components/parameters/ContentType"}
        - {$ref: "#/components/parameters/Traceparent"}
        - {$ref: "#/components/parameters/Tracestate"}
        - {$ref: "#/components/parameters/RunningDelivery"}
      requestBody: {$ref: "#/components/requestBodies/Payload"}
      responses:
        "201": {description: "stored, or stored before; also if no queue subscribes", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Emitted"}}}}
        "400": {$ref: "#/components/responses/BadPublish"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/capsules/{capsule}/pull:
    parameters: [{$ref: "#/components/parameters/Capsule"}]
    post:
      operationId: pull
      tags: [take]
      x-fairlead-sockets: [app]
      summary: "Take messages, and settle earlier ones"
      description: "The response has one JSON value on each line, which a generated client does not decode. Such a client should call next instead."
      parameters:
        - {$ref: "#/components/parameters/PullMax"}
        - {$ref: "#/components/parameters/Wait"}
        - {$ref: "#/components/parameters/Lease"}
        - {$ref: "#/components/parameters/Session"}
        - {$ref: "#/components/parameters/Slots"}
        - {$ref: "#/components/parameters/PullNumber"}
        - {$ref: "#/components/parameters/Handlers"}
        - {$ref: "#/components/parameters/Accept"}
      requestBody: {$ref: "#/components/requestBodies/OptionalSettlements"}
      responses:
        "200":
          description: "messages, and before them the settlements of the body that failed, if there are any"
          headers:
            Fairlead-State: {$ref: "#/components/headers/State"}
            Fairlead-Concurrency: {schema: {type: integer, format: int64}, required: true, description: "the capsule's, which all its workers share"}
            Fairlead-Limited: {schema: {enum: [concurrency]}, required: false, description: "workers have free handlers, and the capsule has no free slot"}
            Fairlead-Prefetch: {schema: {enum: [all, keep_one]}, required: false, description: "for a pull with Fairlead-Handlers: the worker may hold jobs that wait for a handler"}
            Fairlead-Overlap: {schema: {enum: [backlog]}, required: false, description: "for a numbered pull: send further ones while one is open"}
            Fairlead-Dropped: {$ref: "#/components/headers/Dropped"}
          content:
            application/x-ndjson: {schema: {type: string, format: binary}, x-itemSchema: {anyOf: [{$ref: "#/components/schemas/Delivery"}, {$ref: "#/components/schemas/SettleFailed"}]}}
            application/vnd.fairlead.frames: {schema: {type: string, format: binary, description: "frames of u32 length of the rest, u32 length of the metadata, metadata as a line of the other form without data, payload; big-endian"}}
        "204": {description: "nothing came within wait, and all settlements are ok", headers: {Fairlead-State: {$ref: "#/components/headers/State"}, Fairlead-Dropped: {$ref: "#/components/headers/Dropped"}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownCapsule"}
        "409": {$ref: "#/components/responses/UnknownSession"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/capsules/{capsule}/next:
    parameters: [{$ref: "#/components/parameters/Capsule"}]
    post:
      operationId: next
      tags: [take]
      x-fairlead-sockets: [app]
      summary: "Take one message, for shells and generated clients. The payload is the body, the rest is in headers"
      parameters:
        - {$ref: "#/components/parameters/Wait"}
        - {$ref: "#/components/parameters/Lease"}
        - {$ref: "#/components/parameters/Session"}
        - {$ref: "#/components/parameters/Slots"}
        - {$ref: "#/components/parameters/PullNumber"}
        - {$ref: "#/components/parameters/Encoding"}
      responses:
        "200":
          description: the payload. Application headers are Fairlead-Header-NAME
          headers:
            Fairlead-State: {schema: {type: string}, required: true, description: "active or draining"}
            Fairlead-Token: {schema: {type: string}, required: true}
            Fairlead-Queue: {schema: {type: string}, required: true}
            Fairlead-Priority: {schema: {type: integer, format: int64}, required: true}
            Fairlead-Key: {schema: {type: string}, required: true, description: "percent-encoded"}
            Fairlead-Seq: {schema: {type: integer, format: int64}, required: true}
            Fairlead-Attempt: {schema: {type: integer, format: int64}, required: true}
            Fairlead-Max-Attempts: {schema: {type: integer, format: int64}, required: true}
            Fairlead-Snoozes: {schema: {type: integer, format: int64}, required: true}
            Fairlead-Cost: {schema: {type: integer, format: int64}, required: true}
            Fairlead-Timeout: {schema: {type: string}, required: false}
            Fairlead-Give-Way-At: {description: "the delivery's give_way_at", schema: {type: string, format: date-time}, required: false}
            Fairlead-Concurrency: {schema: {type: integer, format: int64}, required: true}
            Fairlead-Limited: {schema: {enum: [concurrency]}, required: false}
            Fairlead-Prefetch: {schema: {enum: [all, keep_one]}, required: false}
            Fairlead-Overlap: {schema: {enum: [backlog]}, required: false}
            Fairlead-Fence: {schema: {type: integer, format: int64}, required: true}
            Fairlead-Id: {schema: {type: string}, required: false}
            Fairlead-Kind: {schema: {type: string}, required: false}
            Fairlead-Encoding: {description: "if the request had it: the id, the kind and the application headers are percent-encoded", schema: {enum: [percent]}, required: false}
            Fairlead-Lock: {description: percent-encoded, schema: {type: string}, required: false}
            Fairlead-Lock-Limit: {description: absent if it is 1, schema: {type: integer, format: int64}, required: false}
            traceparent: {schema: {type: string}, required: false}
            tracestate: {schema: {type: string}, required: false}
          content: {"*/*": {schema: {type: string, format: binary}}}
        "204": {description: "nothing came within wait", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownCapsule"}
        "409": {$ref: "#/components/responses/UnknownSession"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/settle:
    post:
      operationId: settle
      tags: [take]
      x-fairlead-sockets: [app]
      summary: "Say what became of deliveries"
      requestBody: {$ref: "#/components/requestBodies/Settlements"}
      responses:
        "200": {description: "what became of each settlement, in order", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/SettleResponse"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/messages/{token}/ack:
    parameters: [{$ref: "#/components/parameters/Token"}]
    post:
      operationId: ack
      tags: [take]
      x-fairlead-sockets: [app]
      summary: "Settle one delivery, for shells: done, remove the message"
      parameters:
        - {$ref: "#/components/parameters/UsedCost"}
        - {name: cause, in: query, schema: {$ref: "#/components/schemas/Cause"}}
        - {$ref: "#/components/parameters/Output"}
        - {$ref: "#/components/parameters/Reason"}
      responses:
        "204": {description: "ok", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownToken"}
        "409": {$ref: "#/components/responses/NotSettled"}
        default: {$ref: "#/components/responses/Other"}
  /v1/messages/{token}/nack:
    parameters: [{$ref: "#/components/parameters/Token"}]
    post:
      operationId: nack
      tags: [take]
      x-fairlead-sockets: [app]
      summary: "Settle one delivery, for shells: try it again"
      parameters:
        - {$ref: "#/components/parameters/NackDelay"}
        - {$ref: "#/components/parameters/Reason"}
        - {$ref: "#/components/parameters/UsedCost"}
        - {name: cause, in: query, schema: {$ref: "#/components/schemas/Cause"}}
      responses:
        "204": {description: "ok", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownToken"}
        "409": {$ref: "#/components/responses/NotSettled"}
        default: {$ref: "#/components/responses/Other"}
  /v1/messages/{token}/snooze:
    parameters: [{$ref: "#/components/parameters/Token"}]
    post:
      operationId: snooze
      tags: [take]
      x-fairlead-sockets: [app]
      summary: "Settle one delivery, for shells: try it later, without using an attempt"
      parameters:
        - {$ref: "#/components/parameters/SnoozeDelay"}
        - {$ref: "#/components/parameters/Scope"}
        - {$ref: "#/components/parameters/Reason"}
        - {$ref: "#/components/parameters/UsedCost"}
        - {name: cause, in: query, schema: {$ref: "#/components/schemas/Cause"}}
        - {name: pause, in: query, schema: {$ref: "#/components/schemas/PauseReason"}}
        - {name: no_work, in: query, description: "with the pause sleep: the run has begun no new step, and is refunded", schema: {type: boolean}}
        - {name: progress, in: query, description: "with a pause: any JSON value of up to 1 KiB", schema: {type: string}}
      responses:
        "204": {description: "ok", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownToken"}
        "409": {$ref: "#/components/responses/NotSettled"}
        default: {$ref: "#/components/responses/Other"}
  /v1/messages/{token}/reject:
    parameters: [{$ref: "#/components/parameters/Token"}]
    post:
      operationId: reject
      tags: [take]
      x-fairlead-sockets: [app]
      summary: "Settle one delivery, for shells: give up on it, to the dead letters"
      parameters:
        - {$ref: "#/components/parameters/Reason"}
        - {$ref: "#/components/parameters/UsedCost"}
        - {name: cause, in: query, schema: {$ref: "#/components/schemas/Cause"}}
      responses:
        "204": {description: "ok", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownToken"}
        "409": {$ref: "#/components/responses/NotSettled"}
        default: {$ref: "#/components/responses/Other"}
  /v1/messages/{token}/extend:
    parameters: [{$ref: "#/components/parameters/Token"}]
    post:
      operationId: extend
      tags: [take]
      x-fairlead-sockets: [app]
      summary: "Settle one delivery, for shells: still on it, move the deadline"
      parameters:
        - {$ref: "#/components/parameters/Lease"}
        - {$ref: "#/components/parameters/Progress"}
      responses:
        "204": {description: "ok", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownToken"}
        "409": {$ref: "#/components/responses/NotSettled"}
        default: {$ref: "#/components/responses/Other"}
  /v1/messages/{token}/steps:
    parameters: [{$ref: "#/components/parameters/Token"}]
    get:
      operationId: steps
      tags: [steps]
      x-fairlead-sockets: [app]
      summary: "List the job's stored steps. A failed call never means that there are none"
      parameters:
        - {name: Fairlead-Signals, in: header, schema: {type: boolean}, description: "true also lists the outcomes of waits, each with signal: true"}
      responses:
        "200": {description: "one step on each line, the oldest first; the body is empty without steps", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/x-ndjson: {schema: {type: string, format: binary}, x-itemSchema: {$ref: "#/components/schemas/Step"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownToken"}
        "409": {$ref: "#/components/responses/NoSteps"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/messages/{token}/steps/{name}:
    parameters: [{$ref: "#/components/parameters/Token"}, {$ref: "#/components/parameters/StepName"}]
    put:
      operationId: putStep
      tags: [steps]
      x-fairlead-sockets: [app]
      summary: "Store the value of a step. The first stored value wins, so the call is safe to repeat"
      parameters:
        - {name: cost, in: query, description: "what a charged step has really cost", schema: {type: integer, format: int64, minimum: 0, maximum: 1000000000}}
      requestBody: {$ref: "#/components/requestBodies/StepValue"}
      responses:
        "200": {description: "the step existed: continue with this earlier value", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/StepValue"}}}}
        "201": {description: "the step is stored, with this value", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/StepValue"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownToken"}
        "409": {$ref: "#/components/responses/NoSteps"}
        "413": {$ref: "#/components/responses/StepTooLarge"}
        "429": {$ref: "#/components/responses/StepsFull"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/messages/{token}/steps/{name}/charge:
    parameters: [{$ref: "#/components/parameters/Token"}, {$ref: "#/components/parameters/StepName"}]
    post:
      operationId: chargeStep
      tags: [steps]
      x-fairlead-sockets: [app]
      summary: "Pay the declared cost of a new step, just before it runs. Within one delivery, the call is safe to repeat"
      parameters:
        - {name: cost, in: query, required: true, schema: {type: integer, format: int64, minimum: 0, maximum: 1000000000}}
      responses:
        "200": {description: "whether the step may run", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Charged"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownToken"}
        "409": {$ref: "#/components/responses/NoSteps"}
        "413": {$ref: "#/components/responses/StepTooLarge"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/messages/{token}/signals/{name}/wait:
    parameters: [{$ref: "#/components/parameters/Token"}, {$ref: "#/components/parameters/StepName"}]
    post:
      operationId: waitForSignal
      tags: [steps]
      x-fairlead-sockets: [app]
      summary: "Begin or repeat the job's wait for a signal. The call does not block"
      parameters:
        - {name: timeout, in: query, required: true, description: "up to 3654d; only that of the first call counts", schema: {$ref: "#/components/schemas/Duration"}}
      responses:
        "200": {description: "the outcome, or until when to pause", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/SignalWait"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownToken"}
        "409": {$ref: "#/components/responses/NoSteps"}
        "413": {$ref: "#/components/responses/StepTooLarge"}
        "429": {$ref: "#/components/responses/StepsFull"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/signals/{name}:
    parameters: [{$ref: "#/components/parameters/Queue"}, {$ref: "#/components/parameters/StepName"}]
    post:
      operationId: signal
      tags: [steps]
      x-fairlead-sockets: [app, admin]
      summary: "Send a JSON value to one unfinished job. The first value wins, so the call is safe to repeat"
      parameters:
        - {name: key, in: query, description: "the job's tenant; an id without it names a job without a tenant", schema: {type: string}}
        - {name: id, in: query, schema: {type: string}}
        - {name: seq, in: query, description: "instead of id", schema: {type: integer, format: int64, minimum: 1}}
      requestBody: {description: "any value but null; an empty body means true", content: {application/json: {schema: {$ref: "#/components/schemas/StepValue"}}}}
      responses:
        "200": {description: "the job already had this signal", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Signalled"}}}}
        "201": {description: "the signal is stored, and the job will see it", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Signalled"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownJob"}
        "409": {$ref: "#/components/responses/NotSignalled"}
        "413": {$ref: "#/components/responses/StepTooLarge"}
        "429": {$ref: "#/components/responses/StepsFull"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/messages/{token}/give-way:
    parameters: [{$ref: "#/components/parameters/Token"}]
    post:
      operationId: giveWay
      tags: [steps]
      x-fairlead-sockets: [app]
      summary: "Ask whether the job should give up its slot. Ask only after give_way_at, and at most once a second"
      responses:
        "200": {description: "the leader's decision, or false if the leader does not answer", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/GiveWay"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownToken"}
        "409": {$ref: "#/components/responses/NotSettled"}
        default: {$ref: "#/components/responses/Other"}
  /v1/session:
    get:
      operationId: session
      tags: [take]
      x-fairlead-sockets: [app]
      summary: "Open a session. It lasts as long as this answer, and what pulls of it hold is returned when it ends"
      parameters:
        - {name: Fairlead-Process, in: header, description: "a random name of the process. The jobs of all sessions with one name crash together", schema: {type: string, maxLength: 128}}
        - {name: Fairlead-Host, in: header, description: "the worker's host name of up to 255 bytes, percent-encoded", schema: {type: string}}
        - {name: Fairlead-Pid, in: header, description: "the worker's process id", schema: {type: integer, format: int64, minimum: 0, maximum: 2147483647}}
      responses:
        "200": {description: "the session, then events; it stays open", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/x-ndjson: {schema: {type: string, format: binary}, x-itemSchema: {$ref: "#/components/schemas/Event"}}}}
        "400": {$ref: "#/components/responses/BadSession"}
        default: {$ref: "#/components/responses/Other"}
  /v1/session/{session}/stop:
    post:
      operationId: announceStop
      tags: [take]
      x-fairlead-sockets: [app]
      summary: "Announce that the worker stops, so that its pulls end, it gets no more jobs, and the end of its session is no crash"
      parameters:
        - {name: session, in: path, required: true, schema: {type: string}}
      responses:
        "204": {description: noted, headers: {Fairlead-State: {$ref: "#/components/headers/State"}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "409": {$ref: "#/components/responses/UnknownSession"}
        default: {$ref: "#/components/responses/Other"}
  /v1/session/{session}/blocked:
    post:
      operationId: reportBlocked
      tags: [take]
      x-fairlead-sockets: [app]
      summary: "Report that no handler of the process can run. It holds for a second"
      parameters:
        - {name: session, in: path, required: true, schema: {type: string}}
      responses:
        "204": {description: noted, headers: {Fairlead-State: {$ref: "#/components/headers/State"}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "409": {$ref: "#/components/responses/UnknownSession"}
        default: {$ref: "#/components/responses/Other"}
  /v1/topics/{topic}:
    parameters: [{$ref: "#/components/parameters/Topic"}]
    post:
      operationId: broadcast
      tags: [topics]
      x-fairlead-sockets: [app]
      summary: "Send the body, of at most 1 MiB, to the topic's subscribers at all agents"
      parameters:
        - {$ref: "#/components/parameters/ContentType"}
      requestBody: {$ref: "#/components/requestBodies/Payload"}
      responses:
        "204": {description: "NATS has it, whether or not anybody subscribes", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}}
        "400": {$ref: "#/components/responses/BadPublish"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
    get:
      operationId: subscribe
      tags: [topics]
      x-fairlead-sockets: [app]
      summary: "Subscribe to a topic, for as long as this answer lasts"
      responses:
        "200": {description: "the confirmation, then broadcasts and events; it stays open", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/x-ndjson: {schema: {type: string, format: binary}, x-itemSchema: {$ref: "#/components/schemas/TopicLine"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/status:
    get:
      operationId: status
      tags: [read]
      x-fairlead-sockets: [app, admin]
      summary: "The agent"
      responses:
        "200": {description: "the agent", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/AgentStatus"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        default: {$ref: "#/components/responses/Other"}
  /v1/workers:
    get:
      operationId: workers
      tags: [read]
      x-fairlead-sockets: [admin]
      summary: "The worker processes of this agent, with their running jobs"
      responses:
        "200": {description: "ordered by host and pid", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/WorkerList"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        default: {$ref: "#/components/responses/Other"}
  /v1/overview:
    get:
      operationId: overview
      tags: [read]
      x-fairlead-sockets: [app, admin]
      summary: "Everything there is to look at, with rates: what the dashboard shows"
      description: "Taken every half a second while somebody asks, and shared by all who do. Rates, shares and waits are of what this agent delivered since the first one asked, within the last 5 seconds."
      responses:
        "200": {description: "the last overview", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Overview"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues:
    get:
      operationId: queues
      tags: [read]
      x-fairlead-sockets: [app, admin]
      summary: "All queues of the agent"
      responses:
        "200": {description: "the queues", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/QueueList"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    get:
      operationId: queue
      tags: [read]
      x-fairlead-sockets: [app, admin]
      summary: "One queue by level and by tenant"
      parameters:
        - {$ref: "#/components/parameters/Keys"}
      responses:
        "200": {description: "the queue", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/QueueStatus"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/peek:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    get:
      operationId: peek
      tags: [read]
      x-fairlead-sockets: [app, admin]
      summary: "Look at waiting messages without taking them"
      parameters:
        - {$ref: "#/components/parameters/PeekMax"}
        - {$ref: "#/components/parameters/PeekPriority"}
        - {$ref: "#/components/parameters/PeekKey"}
      responses:
        "200": {description: "level by level, in the order in which they were stored", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/PeekList"}}}}
        "400": {$ref: "#/components/responses/BadPeek"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/jobs:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    get:
      operationId: jobs
      tags: [jobs]
      x-fairlead-sockets: [app, admin]
      summary: "Find the jobs of an id, or list jobs by state and tenant"
      parameters:
        - {$ref: "#/components/parameters/OfId"}
        - {$ref: "#/components/parameters/OfKey"}
        - {$ref: "#/components/parameters/OfReason"}
        - {$ref: "#/components/parameters/OfKind"}
        - {$ref: "#/components/parameters/EndedSince"}
        - {$ref: "#/components/parameters/EndedUntil"}
        - {$ref: "#/components/parameters/OfError"}
        - {$ref: "#/components/parameters/OfGroup"}
        - {$ref: "#/components/parameters/OfState"}
        - {$ref: "#/components/parameters/OnlyRetries"}
        - {$ref: "#/components/parameters/WithoutPaused"}
        - {$ref: "#/components/parameters/Slowest"}
        - {$ref: "#/components/parameters/ListMax"}
        - {$ref: "#/components/parameters/After"}
        - {$ref: "#/components/parameters/WithPayload"}
        - {$ref: "#/components/parameters/JobWait"}
      responses:
        "200": {description: "of an id, and from the history: newest first. Else oldest first", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/JobList"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/jobs/search:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    post:
      operationId: searchJobs
      tags: [jobs]
      x-fairlead-sockets: [app, admin]
      summary: "List the jobs whose payload has a text. On the app socket, the peer must be allowed to pull"
      parameters:
        - {$ref: "#/components/parameters/OfId"}
        - {$ref: "#/components/parameters/OfKey"}
        - {$ref: "#/components/parameters/OfReason"}
        - {$ref: "#/components/parameters/OfKind"}
        - {$ref: "#/components/parameters/EndedSince"}
        - {$ref: "#/components/parameters/EndedUntil"}
        - {$ref: "#/components/parameters/OfError"}
        - {$ref: "#/components/parameters/OfGroup"}
        - {$ref: "#/components/parameters/OfState"}
        - {$ref: "#/components/parameters/OnlyRetries"}
        - {$ref: "#/components/parameters/WithoutPaused"}
        - {$ref: "#/components/parameters/Slowest"}
        - {$ref: "#/components/parameters/ListMax"}
        - {$ref: "#/components/parameters/After"}
        - {$ref: "#/components/parameters/WithPayload"}
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Search"}}}}
      responses:
        "200": {description: "in the order of a list", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/JobList"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/jobs/{seq}:
    parameters: [{$ref: "#/components/parameters/Queue"}, {$ref: "#/components/parameters/Seq"}]
    get:
      operationId: job
      tags: [jobs]
      x-fairlead-sockets: [app, admin]
      summary: "Show one job, or wait for its end"
      parameters:
        - {$ref: "#/components/parameters/JobWait"}
        - {$ref: "#/components/parameters/WithPayload"}
      responses:
        "200": {description: "the job", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Job"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownJob"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/jobs/wait:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    post:
      operationId: waitForJobs
      tags: [jobs]
      x-fairlead-sockets: [app, admin]
      summary: "Wait for many jobs on one connection. NDJSON in, a wait a line; NDJSON out, in the order in which the waits end"
      requestBody: {required: true, description: "it may stay open", content: {application/x-ndjson: {schema: {type: string, format: binary}, x-itemSchema: {$ref: "#/components/schemas/JobWait"}}}}
      responses:
        "200": {description: "a line for each wait that was not cancelled; one bad line fails alone", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/x-ndjson: {schema: {type: string, format: binary}, x-itemSchema: {$ref: "#/components/schemas/JobWaited"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/jobs/cancel:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    post:
      operationId: cancelJob
      tags: [jobs]
      x-fairlead-sockets: [app, admin]
      summary: "Cancel one job; on the app socket only with app_cancel"
      requestBody: {required: true, content: {application/json: {schema: {type: object, additionalProperties: false, description: either id or seq, properties: {id: {type: string}, key: {type: string, description: "with id. Default: the tenant of jobs without a key"}, seq: {type: integer, format: int64, minimum: 1}}}}}}
      responses:
        "200": {description: "zeros if there is no such unfinished job", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Cancelled"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "403": {$ref: "#/components/responses/NoAppCancel"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/jobs/purge:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    post:
      operationId: purgeJobs
      tags: [jobs]
      x-fairlead-sockets: [app, admin]
      summary: "Remove the waiting messages of a queue; on the app socket only with app_cancel: true"
      parameters:
        - {$ref: "#/components/parameters/PurgeMax"}
        - {$ref: "#/components/parameters/PurgeUntil"}
      responses:
        "200": {description: "how many were removed", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Purged"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "403": {$ref: "#/components/responses/NoAppCancel"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/schedules:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    get:
      operationId: listSchedules
      tags: [schedules]
      x-fairlead-sockets: [app, admin]
      summary: "A page of schedules by tenant and name, including those of the configuration file"
      parameters:
        - {name: key, in: query, description: "only this tenant's; empty: those without a tenant", schema: {type: string}}
        - {name: max, in: query, schema: {type: integer, format: int64, minimum: 1, maximum: 1000, default: 100}}
        - {name: after, in: query, description: the next of the previous page, schema: {type: string}}
      responses:
        "200": {description: "without payloads", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/ScheduleList"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "403": {$ref: "#/components/responses/NoAppSchedules"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/schedules/{name}:
    parameters: [{$ref: "#/components/parameters/Queue"}, {$ref: "#/components/parameters/ScheduleName"}]
    put:
      operationId: setSchedule
      tags: [schedules]
      x-fairlead-sockets: [app, admin]
      summary: "Create or replace a schedule. The body is the payload of its jobs, up to 16 KiB"
      parameters:
        - {$ref: "#/components/parameters/Cron"}
        - {$ref: "#/components/parameters/Timezone"}
        - {$ref: "#/components/parameters/Every"}
        - {$ref: "#/components/parameters/ScheduleDedup"}
        - {$ref: "#/components/parameters/Priority"}
        - {$ref: "#/components/parameters/MessageKey"}
        - {$ref: "#/components/parameters/Plan"}
        - {$ref: "#/components/parameters/Weight"}
        - {$ref: "#/components/parameters/Encoding"}
        - {$ref: "#/components/parameters/Kind"}
        - {$ref: "#/components/parameters/Lock"}
        - {$ref: "#/components/parameters/LockLimit"}
        - {$ref: "#/components/parameters/TTL"}
        - {$ref: "#/components/parameters/Cost"}
        - {$ref: "#/components/parameters/Timeout"}
        - {$ref: "#/components/parameters/Compress"}
        - {$ref: "#/components/parameters/ContentType"}
        - {$ref: "#/components/parameters/Traceparent"}
        - {$ref: "#/components/parameters/Tracestate"}
      requestBody: {$ref: "#/components/requestBodies/Payload"}
      responses:
        "200": {description: "stored; with unchanged times, no tick has moved", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Schedule"}}}}
        "400": {$ref: "#/components/responses/BadPublish"}
        "403": {$ref: "#/components/responses/NoAppSchedules"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "409": {$ref: "#/components/responses/FileSchedule"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/QueueFull"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
    get:
      operationId: showSchedule
      tags: [schedules]
      x-fairlead-sockets: [app, admin]
      summary: "One schedule"
      parameters:
        - {$ref: "#/components/parameters/ScheduleKey"}
      responses:
        "200": {description: "with its payload, if the peer may pull from the queue", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Schedule"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "403": {$ref: "#/components/responses/NoAppSchedules"}
        "404": {$ref: "#/components/responses/UnknownSchedule"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
    delete:
      operationId: deleteSchedule
      tags: [schedules]
      x-fairlead-sockets: [app, admin]
      summary: "Delete a schedule"
      parameters:
        - {$ref: "#/components/parameters/ScheduleKey"}
      responses:
        "204": {description: "no later tick publishes", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "403": {$ref: "#/components/responses/NoAppSchedules"}
        "404": {$ref: "#/components/responses/UnknownSchedule"}
        "409": {$ref: "#/components/responses/FileSchedule"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/schedules/{name}/run:
    parameters: [{$ref: "#/components/parameters/Queue"}, {$ref: "#/components/parameters/ScheduleName"}]
    post:
      operationId: runSchedule
      tags: [schedules]
      x-fairlead-sockets: [admin]
      summary: "Publish one job of a schedule now. No tick moves"
      parameters:
        - {$ref: "#/components/parameters/ScheduleKey"}
      responses:
        "201": {description: "the job is stored", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Published"}}}}
        "400": {$ref: "#/components/responses/BadPublish"}
        "404": {$ref: "#/components/responses/UnknownSchedule"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/QueueFull"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/schedules/{name}/pause:
    parameters: [{$ref: "#/components/parameters/Queue"}, {$ref: "#/components/parameters/ScheduleName"}]
    post:
      operationId: pauseSchedule
      tags: [schedules]
      x-fairlead-sockets: [admin]
      summary: "Keep a schedule from publishing, until it is resumed or deleted"
      parameters: [{$ref: "#/components/parameters/ScheduleKey"}, {$ref: "#/components/parameters/PauseReason"}, {$ref: "#/components/parameters/From"}]
      responses:
        "200": {description: "stored; the queue's leader follows within a second", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Paused"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownSchedule"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/schedules/{name}/resume:
    parameters: [{$ref: "#/components/parameters/Queue"}, {$ref: "#/components/parameters/ScheduleName"}]
    post:
      operationId: resumeSchedule
      tags: [schedules]
      x-fairlead-sockets: [admin]
      summary: "End the pause of a schedule. It continues with its next tick"
      parameters: [{$ref: "#/components/parameters/ScheduleKey"}]
      responses:
        "200": {description: "stored; the queue's leader follows within a second", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Paused"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownSchedule"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/delayed:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    get:
      operationId: delayed
      tags: [delayed]
      x-fairlead-sockets: [admin]
      summary: "The messages that wait for their time"
      parameters:
        - {$ref: "#/components/parameters/ListMax"}
      responses:
        "200": {description: "the next to come first", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/DelayedList"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/delayed/{handle}:
    parameters: [{$ref: "#/components/parameters/Queue"}, {$ref: "#/components/parameters/Handle"}]
    delete:
      operationId: cancelDelayed
      tags: [delayed]
      x-fairlead-sockets: [admin]
      summary: "Cancel a delayed message"
      responses:
        "204": {description: "it will not be delivered", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownHandle"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/dead:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    get:
      operationId: deadLetters
      tags: [dead letters]
      x-fairlead-sockets: [admin]
      summary: "List dead letters without payloads"
      parameters:
        - {$ref: "#/components/parameters/OfId"}
        - {$ref: "#/components/parameters/OfKey"}
        - {$ref: "#/components/parameters/OfReason"}
        - {$ref: "#/components/parameters/OfKind"}
        - {$ref: "#/components/parameters/DiedSince"}
        - {$ref: "#/components/parameters/DiedUntil"}
        - {$ref: "#/components/parameters/OfError"}
        - {$ref: "#/components/parameters/OfGroup"}
        - {$ref: "#/components/parameters/ListMax"}
        - {$ref: "#/components/parameters/After"}
      responses:
        "200": {description: "the oldest first", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/DeadList"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/dead/summary:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    get:
      operationId: deadSummary
      tags: [dead letters]
      x-fairlead-sockets: [admin]
      summary: "Group dead letters by kind and by the first line of their error, ignoring numbers and ids"
      parameters:
        - {$ref: "#/components/parameters/OfId"}
        - {$ref: "#/components/parameters/OfKey"}
        - {$ref: "#/components/parameters/OfReason"}
        - {$ref: "#/components/parameters/OfKind"}
        - {$ref: "#/components/parameters/DiedSince"}
        - {$ref: "#/components/parameters/DiedUntil"}
        - {$ref: "#/components/parameters/OfError"}
        - {$ref: "#/components/parameters/OfGroup"}
        - {$ref: "#/components/parameters/ListMax"}
      responses:
        "200": {description: "the largest group first", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/DeadSummary"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
    post:
      operationId: searchDeadSummary
      tags: [dead letters]
      x-fairlead-sockets: [admin]
      summary: "Group the dead letters whose payload has a text"
      parameters:
        - {$ref: "#/components/parameters/OfId"}
        - {$ref: "#/components/parameters/OfKey"}
        - {$ref: "#/components/parameters/OfReason"}
        - {$ref: "#/components/parameters/OfKind"}
        - {$ref: "#/components/parameters/DiedSince"}
        - {$ref: "#/components/parameters/DiedUntil"}
        - {$ref: "#/components/parameters/OfError"}
        - {$ref: "#/components/parameters/OfGroup"}
        - {$ref: "#/components/parameters/ListMax"}
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Search"}}}}
      responses:
        "200": {description: "the largest group first", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/DeadSummary"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/dead/search:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    post:
      operationId: searchDeadLetters
      tags: [dead letters]
      x-fairlead-sockets: [admin]
      summary: "List the dead letters whose payload has a text"
      parameters:
        - {$ref: "#/components/parameters/OfId"}
        - {$ref: "#/components/parameters/OfKey"}
        - {$ref: "#/components/parameters/OfReason"}
        - {$ref: "#/components/parameters/OfKind"}
        - {$ref: "#/components/parameters/DiedSince"}
        - {$ref: "#/components/parameters/DiedUntil"}
        - {$ref: "#/components/parameters/OfError"}
        - {$ref: "#/components/parameters/OfGroup"}
        - {$ref: "#/components/parameters/ListMax"}
        - {$ref: "#/components/parameters/After"}
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Search"}}}}
      responses:
        "200": {description: "the oldest first", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/DeadList"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/dead/{seq}:
    parameters: [{$ref: "#/components/parameters/Queue"}, {$ref: "#/components/parameters/Seq"}]
    get:
      operationId: deadLetter
      tags: [dead letters]
      x-fairlead-sockets: [admin]
      summary: "One dead letter with its payload"
      responses:
        "200": {description: "the dead letter", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/DeadLetter"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownDead"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
    delete:
      operationId: dropDead
      tags: [dead letters]
      x-fairlead-sockets: [admin]
      summary: "Delete one dead letter"
      responses:
        "204": {description: "it is gone", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownDead"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/dead/retry:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    post:
      operationId: retryDead
      tags: [dead letters]
      x-fairlead-sockets: [admin]
      summary: "Put dead letters back into the queue"
      requestBody: {$ref: "#/components/requestBodies/DeadRetry"}
      responses:
        "200": {description: "some were put back, or there were none", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/DeadRetried"}}}}
        "400": {$ref: "#/components/responses/BadRetry"}
        "404": {$ref: "#/components/responses/NoneRetried"}
        "409": {$ref: "#/components/responses/Replaced"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/QueueFull"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/dead/purge:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    post:
      operationId: purgeDead
      tags: [dead letters]
      x-fairlead-sockets: [admin]
      summary: "Delete all dead letters, or those that the filters select, including failed jobs that wait for room"
      parameters:
        - {$ref: "#/components/parameters/OfId"}
        - {$ref: "#/components/parameters/OfKey"}
        - {$ref: "#/components/parameters/OfReason"}
        - {$ref: "#/components/parameters/OfKind"}
        - {$ref: "#/components/parameters/DiedSince"}
        - {$ref: "#/components/parameters/DiedUntil"}
        - {$ref: "#/components/parameters/OfError"}
        - {$ref: "#/components/parameters/OfGroup"}
        - {$ref: "#/components/parameters/DeadPurgeMax"}
        - {$ref: "#/components/parameters/After"}
      requestBody: {required: false, content: {application/json: {schema: {$ref: "#/components/schemas/Search"}}}}
      responses:
        "200": {description: "how many", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/DeadPurged"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/drain:
    post:
      operationId: drain
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "Take no more work. It cannot be undone"
      parameters:
        - {$ref: "#/components/parameters/DrainWait"}
      responses:
        "200": {description: "over: apps have settled all that they held, or drain_timeout has passed", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Drained"}}}}
        "202": {description: "wait ended before", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Drained"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        default: {$ref: "#/components/responses/Other"}
  /v1/dashboard:
    post:
      operationId: dashboardLink
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "Make a link that signs a browser in to the dashboard"
      responses:
        "200": {description: "the link", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/DashboardLink"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/NoDashboard"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/pause:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    post:
      operationId: pauseQueue
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "Take nothing more of a queue, in all agents"
      parameters: [{$ref: "#/components/parameters/PauseReason"}, {$ref: "#/components/parameters/From"}]
      responses:
        "200": {description: "stored; this agent follows by now, the others within a second", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Paused"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/resume:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    post:
      operationId: resumeQueue
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "End the pause, and a snooze of the same scope"
      responses:
        "200": {description: "stored", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Paused"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/purge:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    post:
      operationId: purgeQueue
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "Remove the waiting messages of a queue"
      parameters:
        - {$ref: "#/components/parameters/PurgeMax"}
        - {$ref: "#/components/parameters/PurgeUntil"}
        - {$ref: "#/components/parameters/OfKind"}
      responses:
        "200": {description: "how many were removed", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Purged"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/wake:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    post:
      operationId: wake
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "End the backoff or snooze of jobs"
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/WakeRequest"}}}}
      responses:
        "200": {description: "how many were woken", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Woken"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/rerun:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    post:
      operationId: rerun
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "Publish one copy of a done job whose payload the history keeps"
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/RerunRequest"}}}}
      responses:
        "201": {description: "the copy is stored", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Rerun"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownJob"}
        "409": {$ref: "#/components/responses/NotRerunnable"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/QueueFull"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/rerun/plan:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    post:
      operationId: planRerun
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "Say which of the selected done jobs to copy, so that each piece of work runs once. It changes nothing"
      parameters:
        - {$ref: "#/components/parameters/OfId"}
        - {$ref: "#/components/parameters/OfKey"}
        - {$ref: "#/components/parameters/OfKind"}
        - {$ref: "#/components/parameters/EndedSince"}
        - {$ref: "#/components/parameters/EndedUntil"}
        - {$ref: "#/components/parameters/OfError"}
      requestBody: {required: false, content: {application/json: {schema: {$ref: "#/components/schemas/RerunSelection"}}}}
      responses:
        "200": {description: "the plan", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/RerunPlan"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "409": {$ref: "#/components/responses/NotRerunnable"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/rerun/batch:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    post:
      operationId: rerunBatch
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "Publish a copy of each of the given done jobs, in order"
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/RerunBatch"}}}}
      responses:
        "200": {description: "each job is in one of the two lists", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Reruns"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/cancel:
    parameters: [{$ref: "#/components/parameters/Queue"}]
    post:
      operationId: cancel
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "Cancel messages, also those that apps work on"
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/CancelRequest"}}}}
      responses:
        "200": {description: "how many were cancelled", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Cancelled"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/kinds/{kind}/pause:
    parameters: [{$ref: "#/components/parameters/Queue"}, {$ref: "#/components/parameters/KindName"}]
    post:
      operationId: pauseKind
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "Pause one kind of job on all agents; a queue can have 100 paused kinds"
      parameters: [{$ref: "#/components/parameters/PauseReason"}, {$ref: "#/components/parameters/From"}]
      responses:
        "200": {description: "stored; this agent follows by now, the others within a second", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Paused"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/kinds/{kind}/resume:
    parameters: [{$ref: "#/components/parameters/Queue"}, {$ref: "#/components/parameters/KindName"}]
    post:
      operationId: resumeKind
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "End the pause of a kind"
      responses:
        "200": {description: "stored", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Paused"}}}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/keys/{key}/pause:
    parameters: [{$ref: "#/components/parameters/Queue"}, {$ref: "#/components/parameters/Key"}]
    post:
      operationId: pauseKey
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "Take nothing more of a tenant, in all agents"
      parameters: [{$ref: "#/components/parameters/PauseReason"}, {$ref: "#/components/parameters/From"}]
      responses:
        "200": {description: "stored; this agent follows by now, the others within a second", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Paused"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "409": {$ref: "#/components/responses/NeedsFairShare"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/keys/{key}/resume:
    parameters: [{$ref: "#/components/parameters/Queue"}, {$ref: "#/components/parameters/Key"}]
    post:
      operationId: resumeKey
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "End the pause, and a snooze of the same scope"
      responses:
        "200": {description: "stored", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Paused"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/keys/{key}/purge:
    parameters: [{$ref: "#/components/parameters/Queue"}, {$ref: "#/components/parameters/Key"}]
    post:
      operationId: purgeKey
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "Remove the waiting messages of a tenant"
      parameters:
        - {$ref: "#/components/parameters/PurgeMax"}
        - {$ref: "#/components/parameters/PurgeUntil"}
        - {$ref: "#/components/parameters/OfKind"}
      responses:
        "200": {description: "how many were removed", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Purged"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "409": {$ref: "#/components/responses/NeedsFairShare"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/keys/{key}/weight:
    parameters: [{$ref: "#/components/parameters/Queue"}, {$ref: "#/components/parameters/Key"}]
    get:
      operationId: weight
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "The weight that counts for a tenant"
      responses:
        "200": {description: "what counts", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/KeyWeight"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
    put:
      operationId: setWeight
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "Override the weight of a tenant, of what waits already too"
      requestBody: {$ref: "#/components/requestBodies/Weight"}
      responses:
        "200": {description: "what counts from now on", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/KeyWeight"}}}}
        "400": {$ref: "#/components/responses/BadWeight"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "409": {$ref: "#/components/responses/NeedsFairShare"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
    delete:
      operationId: unsetWeight
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "Take the override back"
      responses:
        "200": {description: "what counts from now on", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/KeyWeight"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/keys/{key}:
    parameters: [{$ref: "#/components/parameters/Queue"}, {$ref: "#/components/parameters/Key"}]
    get:
      operationId: tenant
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "A tenant's plan, weight, counts, budgets and holds"
      responses:
        "200": {description: "also of a key that has never published", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Tenant"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/keys/{key}/plan:
    parameters: [{$ref: "#/components/parameters/Queue"}, {$ref: "#/components/parameters/Key"}]
    get:
      operationId: plan
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "The plan in force for a tenant"
      responses:
        "200": {description: "the plan and its source", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/KeyPlan"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        default: {$ref: "#/components/responses/Other"}
    put:
      operationId: setPlan
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "Assign a plan, which wins over the file and over publishers"
      requestBody: {$ref: "#/components/requestBodies/Plan"}
      responses:
        "200": {description: "the plan from now on", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/KeyPlan"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
    delete:
      operationId: unsetPlan
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "Take the assignment back"
      responses:
        "200": {description: "the plan from now on", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/KeyPlan"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/queues/{queue}/keys/{key}/erase:
    parameters: [{$ref: "#/components/parameters/Queue"}, {$ref: "#/components/parameters/Key"}]
    post:
      operationId: erase
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "Cancel a tenant's jobs, and delete its dead letters, steps, history and settings. After an error, call it again"
      responses:
        "200": {description: "what this call removed", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/Erased"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "404": {$ref: "#/components/responses/UnknownQueue"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
  /v1/keys/{key}/plan:
    parameters: [{$ref: "#/components/parameters/Key"}]
    put:
      operationId: setPlanInAllQueues
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "Assign a plan in every queue that defines it, and remove the tenant's assignment from the others. After a 503 or 504, call it again"
      requestBody: {$ref: "#/components/requestBodies/Plan"}
      responses:
        "200": {description: "the queues that were changed", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/KeyPlans"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
    delete:
      operationId: unsetPlanInAllQueues
      tags: [control]
      x-fairlead-sockets: [admin]
      summary: "Remove the tenant's assignment from every queue. After a 503 or 504, call it again"
      responses:
        "200": {description: "the queues that had an assignment", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {$ref: "#/components/schemas/KeyPlans"}}}}
        "400": {$ref: "#/components/responses/BadKey"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        default: {$ref: "#/components/responses/Other"}
components:
  headers:
    Dropped: {schema: {type: integer, format: int64}, required: false, description: "how many settlements of the pull had a progress or an output that was too large to keep"}
    State: {description: "active or draining", required: true, schema: {enum: [active, draining]}}
  parameters:
    Queue: {name: queue, in: path, required: true, schema: {$ref: "#/components/schemas/Name"}}
    Capsule: {name: capsule, in: path, required: true, description: "a capsule of the file, or a list of queues to serve in turns, such as queues:mail,reports", schema: {type: string, pattern: "^([A-Za-z0-9_-]{1,48}|queues:.*)$", maxLength: 2048}}
    Token: {name: token, in: path, required: true, description: of a delivery, schema: {type: string}}
    StepName: {name: name, in: path, required: true, description: "of a step or a signal, within its job: percent-encoded UTF-8 of up to 128 bytes", schema: {type: string, minLength: 1}}
    Key: {name: key, in: path, required: true, description: "tenant key, percent-encoded; nothing at all (keys//pause) is the tenant of messages without a key", schema: {type: string}}
    KindName: {name: kind, in: path, required: true, description: "a kind of job, matched exactly: percent-encoded UTF-8 of up to 128 bytes", schema: {type: string, minLength: 1}}
    PauseReason: {name: reason, in: query, description: "stored and shown with the pause; up to 256 bytes", schema: {type: string, maxLength: 256}}
    Encoding: {name: Fairlead-Encoding, in: header, description: "percent: the id, kind, plan, priority, application headers and From are percent-encoded UTF-8, as the key and the lock always are. Every call accepts it, and next then encodes its answer", schema: {enum: [percent]}}
    From: {name: From, in: header, description: "the user's name, which is not verified. Every change through the admin socket accepts and logs it", schema: {type: string}}
    Topic: {name: topic, in: path, required: true, description: "percent-encoded UTF-8 of up to 256 bytes; no character is a wildcard", schema: {type: string, minLength: 1}}
    ScheduleName: {name: name, in: path, required: true, description: "of a schedule, within its tenant: percent-encoded text with the bounds of a key", schema: {type: string, minLength: 1}}
    ScheduleKey: {name: key, in: query, description: "the schedule's tenant. Default: none", schema: {type: string}}
    ScheduleDedup: {name: Fairlead-Dedup, in: header, description: "unfinished: a tick is skipped while the previous job has not ended", schema: {enum: [window, unfinished, none]}}
    Cron: {name: Fairlead-Cron, in: header, description: "five fields as in a crontab, or a word such as @daily", schema: {type: string}}
    Timezone: {name: Fairlead-Timezone, in: header, description: "of Fairlead-Cron, such as Europe/Berlin. Default: UTC", schema: {type: string}}
    Every: {name: Fairlead-Every, in: header, description: "instead of Fairlead-Cron: a duration from 1s to 8760h. The offset follows from tenant and name", schema: {type: string}}
    Handle: {name: handle, in: path, required: true, description: of a delayed message, schema: {type: string}}
    Seq: {name: seq, in: path, required: true, description: that the message had in its queue, schema: {type: integer, format: int64, minimum: 1}}
    Priority: {name: Fairlead-Priority, in: header, description: "level: a number, 0 the highest, or its name. Default: the queue's default_priority", schema: {type: string}}
    MessageKey: {name: Fairlead-Key, in: header, description: "tenant key, percent-encoded UTF-8. Default: what the queue's key_from finds, else none. Application headers are Fairlead-Header-NAME: up to 64, 8 KiB together", schema: {type: string}}
    Plan: {name: Fairlead-Plan, in: header, description: "the tenant's plan from now on, a name under the queue's plans", schema: {type: string}}
    Weight: {name: Fairlead-Weight, in: header, description: three decimals count, schema: {type: number, exclusiveMinimum: 0, maximum: 1000}}
    Id: {name: Fairlead-Id, in: header, description: "finds the job, and is stored once per key for as long as Fairlead-Dedup says. With the application header x-fairlead-once, a token of up to 128 bytes, a key gets one job for each token within dedup_window, and the id opens no window. A token needs an id, and excludes Fairlead-Replace", schema: {type: string, maxLength: 256}}
    Dedup: {name: Fairlead-Dedup, in: header, schema: {$ref: "#/components/schemas/Dedup"}}
    Kind: {name: Fairlead-Kind, in: header, schema: {$ref: "#/components/schemas/Kind"}}
    Replace: {name: Fairlead-Replace, in: header, description: "with an id: take the place of the message of that id and key that waits, instead of being dropped. true, or a duration after which the first one is delivered at the latest", schema: {type: string}}
    Delay: {name: Fairlead-Delay, in: header, description: "deliver not before this long from now, up to 3654d", schema: {$ref: "#/components/schemas/Duration"}}
    At: {name: Fairlead-At, in: header, description: "deliver not before this time, within ten years; not with Fairlead-Delay", schema: {type: string, format: date-time}}
    TTL: {name: Fairlead-TTL, in: header, description: "after this long from now the job no longer starts, not even for a retry; above 0s, up to 3654d. Default: the queue's ttl", schema: {$ref: "#/components/schemas/Duration"}}
    Cost: {name: Fairlead-Cost, in: header, description: "what the job will use, such as tokens", schema: {type: integer, format: int64, minimum: 0, maximum: 1000000000, default: 1}}
    Timeout: {name: Fairlead-Timeout, in: header, description: "time limit of one run of the handler, above 0s, up to 8760h. Default: the queue's timeout", schema: {$ref: "#/components/schemas/Duration"}}
    Compress: {name: Fairlead-Compress, in: header, description: store this one compressed, schema: {enum: [gzip]}}
    ContentType: {name: Content-Type, in: header, description: kept and handed to the consumer, schema: {type: string, maxLength: 1024}}
    Traceparent: {name: traceparent, in: header, description: kept and handed to the consumer, schema: {type: string, maxLength: 1024}}
    Tracestate: {name: tracestate, in: header, description: kept and handed to the consumer, schema: {type: string, maxLength: 1024}}
    PullMax: {name: max, in: query, description: how many at most; this is the credit, schema: {type: integer, format: int64, minimum: 1, maximum: 10000, default: 1}}
    Wait: {name: wait, in: query, description: "how long to wait for the first message, at most 5m; 0s is one full round", schema: {$ref: "#/components/schemas/Duration", default: 0s}}
    Lease: {name: lease, in: query, description: "how long a delivery may take until it is settled or extended, 10ms to 24h. Default: the capsule's, for extend the delivery's own", schema: {$ref: "#/components/schemas/Duration"}}
    Session: {name: session, in: query, description: "the session that holds what is pulled, or connection: this connection is the session", schema: {type: string}}
    Slots: {name: Fairlead-Slots, in: header, description: "with a session: how many jobs it can run at once. A capsule without a written concurrency allows the sum over its live sessions", schema: {type: integer, format: int64, minimum: 1, maximum: 100000}}
    Handlers: {name: Fairlead-Handlers, in: header, description: "with Fairlead-Slots: asks for an invitation to prefetch, and says how many of the slots are handlers", schema: {type: integer, format: int64, minimum: 1, maximum: 100000}}
    PullNumber: {name: Fairlead-Pull-Number, in: header, description: "with Fairlead-Slots: the pull's place among those of its session. A pull gets jobs only after all pulls with lower numbers have ended", schema: {type: integer, format: int64, minimum: 1}}
    Accept: {name: Accept, in: header, description: "application/vnd.fairlead.frames asks for frames", schema: {type: string}}
    SnoozeDelay: {name: delay, in: query, required: true, description: at most 3654d, schema: {$ref: "#/components/schemas/Duration"}}
    Scope: {name: scope, in: query, description: "key holds back all jobs of the tenant, queue those of all tenants", schema: {enum: [job, key, queue], default: job}}
    UsedCost: {name: cost, in: query, description: what the attempt really used, schema: {type: integer, format: int64, minimum: 0, maximum: 1000000000}}
    Output: {name: output, in: query, description: "JSON text, kept if the queue has a history", schema: {type: string}}
    Progress: {name: progress, in: query, description: JSON text, schema: {type: string, maxLength: 1024}}
    NackDelay: {name: delay, in: query, description: "at most 3654d; 0s is at once. Default: the queue's backoff", schema: {$ref: "#/components/schemas/Duration"}}
    Reason: {name: reason, in: query, description: kept with a dead letter; cut at 4 KiB, schema: {type: string}}
    Keys: {name: keys, in: query, description: "how many tenants to show, the largest first", schema: {type: integer, format: int64, minimum: 0, maximum: 10000, default: 100}}
    PeekMax: {name: max, in: query, schema: {type: integer, format: int64, minimum: 1, maximum: 1000, default: 10}}
    PeekPriority: {name: priority, in: query, description: "of this level only: its number or its name", schema: {type: string}}
    PeekKey: {name: key, in: query, description: "of this tenant only; key= are the messages without one, but priority=&key= are all", schema: {type: string}}
    ListMax: {name: max, in: query, schema: {type: integer, format: int64, minimum: 1, maximum: 1000, default: 100}}
    OfId: {name: id, in: query, description: "with this id only; without key, in every tenant", schema: {type: string, minLength: 1}}
    OfKey: {name: key, in: query, description: "of this tenant only; key= is the jobs without a key", schema: {type: string}}
    OfState: {name: state, in: query, description: "paused selects the retrying jobs that have paused between their steps", schema: {enum: [delayed, waiting, running, retrying, done, dead, cancelled, expired, evicted, purged, replaced, paused]}}
    Lock: {name: Fairlead-Lock, in: header, description: "the lock that the job needs, percent-encoded", schema: {type: string}}
    RunningDelivery: {name: Fairlead-Delivery, in: header, schema: {type: string}, description: "the token of the running job whose handler sends this request. The job's first publishes may then exceed its tenant's share of storage. It is not stored. A token that this agent does not hold has no effect"}
    LockLimit: {name: Fairlead-Lock-Limit, in: header, schema: {$ref: "#/components/schemas/LockLimit"}}
    OfKind: {name: kind, in: query, description: of this kind only, schema: {$ref: "#/components/schemas/Kind", minLength: 1}}
    OnlyRetries: {name: retries, in: query, description: "only a framework's retries", schema: {type: boolean, default: false}}
    WithoutPaused: {name: without_paused, in: query, description: "leave out the retrying jobs that have paused between their steps", schema: {type: boolean, default: false}}
    EndedSince: {name: since, in: query, description: "only jobs that ended at this time or later; a duration such as 2h counts back from now. Not with wait, or a state that has not ended", schema: {type: string, minLength: 1}}
    EndedUntil: {name: until, in: query, description: "only jobs that ended at this time or earlier; otherwise like since", schema: {type: string, minLength: 1}}
    Slowest: {name: slowest, in: query, description: "only this many ended jobs: those whose last attempt took longest, the longest first. Not with max or after", schema: {type: integer, format: int64, minimum: 1, maximum: 1000}}
    OfReason: {name: reason, in: query, description: "given up for this reason only", schema: {enum: [max_attempts, rejected, evicted, revived]}}
    DiedSince: {name: since, in: query, description: "died at this time or later; a duration such as 2h counts back from now", schema: {type: string, minLength: 1}}
    DiedUntil: {name: until, in: query, description: "died at this time or earlier; a duration such as 2h counts back from now", schema: {type: string, minLength: 1}}
    OfError: {name: error, in: query, description: "the last error contains this text; case matters", schema: {type: string, minLength: 1}}
    OfGroup: {name: group, in: query, description: "in this group of the summary", schema: {type: string, pattern: "^[0-9a-f]{16}$"}}
    DeadPurgeMax: {name: max, in: query, description: "how many one call deletes at most. Default: all", schema: {type: integer, format: int64, minimum: 1, maximum: 1000}}
    After: {name: after, in: query, description: "the next of the previous page, with the same filters", schema: {type: string}}
    JobWait: {name: wait, in: query, description: "with a sequence or an id: answer when the job has ended, or after this long; at most 5m", schema: {$ref: "#/components/schemas/Duration", default: 0s}}
    WithPayload: {name: payload, in: query, description: "add the content of each job that has not ended, or is a dead letter. A lookup by sequence or id also adds it for a done job, with history.max_payload. For peers that may pull from the queue", schema: {type: boolean, default: false}}
    PurgeMax: {name: max, in: query, description: "how many one call removes at most. Default: all", schema: {type: integer, format: int64, minimum: 1, maximum: 2147483647}}
    PurgeUntil: {name: until, in: query, description: "remove up to this sequence, as an earlier answer has it. Default: the newest one", schema: {type: integer, format: int64, minimum: 1}}
    DrainWait: {name: wait, in: query, description: "answer after this long even if it is not over, at most 24h. Default: answer when it is over", schema: {$ref: "#/components/schemas/Duration"}}
  requestBodies:
    Payload: {description: "the payload, byte for byte; it may be empty. Any other content type is accepted too", content: {application/octet-stream: {schema: {type: string, format: binary}}}}
    Batch: {required: true, description: a message a line, content: {application/x-ndjson: {schema: {type: string, format: binary}, x-itemSchema: {$ref: "#/components/schemas/BatchMessage"}}}}
    Settlements: {required: true, description: at most 4 MiB, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Settlement"}}}}}
    OptionalSettlements: {description: "empty, or settlements of earlier deliveries; at most 4 MiB", content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Settlement"}}}}}
    StepValue: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/StepValue"}}}}
    DeadRetry: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/DeadRetry"}}}}
    Weight: {required: true, content: {application/json: {schema: {type: object, additionalProperties: false, required: [weight], properties: {weight: {type: number, exclusiveMinimum: 0, maximum: 1000}}}}}}
    Plan: {required: true, content: {application/json: {schema: {type: object, additionalProperties: false, required: [plan], properties: {plan: {type: string, description: "a name under the queue's plans"}}}}}}
  responses:
    BadRequest: {description: "nothing was done: correct it", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [bad_request]}}}}}}}}
    BadPublish: {description: "nothing was stored: correct it", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [bad_request, priority_out_of_range, invalid_key, invalid_weight, invalid_header]}}}}}}}}
    BadPeek: {description: "correct it", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [bad_request, priority_out_of_range, invalid_key]}}}}}}}}
    BadRetry: {description: "nothing was done: correct it", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [bad_request, priority_out_of_range, invalid_key]}}}}}}}}
    BadKey: {description: "nothing was done: correct it", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [bad_request, invalid_key]}}}}}}}}
    BadWeight: {description: "nothing was done: correct it", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [bad_request, invalid_key, invalid_weight]}}}}}}}}
    UnknownQueue: {description: "the agent's file has no such queue", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [unknown_queue]}}}}}}}}
    UnknownCapsule: {description: "the agent's file has no such capsule, or lacks a queue of the list", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [unknown_capsule, unknown_queue]}}}}}}}}
    UnknownToken: {description: "this was never a token, or the agent does not have its queue", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [unknown]}}}}}}}}
    UnknownHandle: {description: "there is no such queue, no delayed message has this handle, or it has entered the queue", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [unknown_queue, unknown_handle]}}}}}}}}
    UnknownJob: {description: "there is no such queue or job, or the job has ended and is not in the history", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [unknown_queue, unknown_job]}}}}}}}}
    BadSession: {description: "a parameter or a header is not valid", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [bad_request, invalid_header]}}}}}}}}
    UnknownSchedule: {description: "there is no such queue, or the tenant has no such schedule", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [unknown_queue, unknown_schedule]}}}}}}}}
    FileSchedule: {description: "the configuration file has a schedule of this name", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [schedule_in_config]}}}}}}}}
    NoAppSchedules: {description: "on the app socket: the queue has no limits.max_schedules_per_key, or the peer may not publish", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [forbidden]}}}}}}}}
    NoAppCancel: {description: "the queue's app_cancel does not allow this, or the peer may not publish", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [forbidden]}}}}}}}}
    Replaced: {description: "a newer version of the id has replaced the dead letter, or its steps were deleted. It stays", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [replaced, steps_deleted]}}}}}}}}
    UnknownDead: {description: "there is no such queue or dead letter", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [unknown_queue, not_found]}}}}}}}}
    NoDashboard: {description: "the agent has no dashboard", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [not_found]}}}}}}}}
    UnknownSession: {description: "it has ended: open a new one", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [unknown_session]}}}}}}}}
    NotSettled: {description: "not done: the status is the code", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [already_settled, cancelled, expired, lease_lost, unavailable]}}}}}}}}
    NoSteps: {description: "the queue lacks the steps setting, or the delivery is over and its status is the code", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [needs_steps, already_settled, cancelled, expired, lease_lost, unavailable]}}}}}}}}
    StepTooLarge: {description: "the name or the value is too large, or the job would exceed 1,000 steps or steps.max_bytes: reject the job", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [payload_too_large]}}}}}}}}
    NotSignalled: {description: "the queue lacks the steps setting, the wait has timed out, the job is still delayed, or several jobs have the id", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [needs_steps, wait_timed_out, job_delayed, ambiguous_id]}}}}}}}}
    NotRerunnable: {description: "the job cannot run again, or several tenants have the id", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [not_rerunnable, ambiguous_id]}}}}}}}}
    StepsFull: {description: "the stream of steps has reached storage.step_bytes: fail the attempt", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [queue_full]}}}}}}}}
    NeedsFairShare: {description: "the queue does not tell its tenants apart", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [needs_fair_share]}}}}}}}}
    TooLarge: {description: "beyond max_payload, 64 MiB, or the server's own limit; of settlements, 4 MiB", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [payload_too_large]}}}}}}}}
    QueueFull: {description: "a limit, which the reason names: publish again later", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [queue_full]}}}}}}}}
    NoneRetried: {description: "there is no such queue, or none of these dead letters", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [unknown_queue, not_found]}}}}}}}}
    Unavailable: {description: "NATS is away, or too much is going on: try again", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [broker_unavailable, overloaded]}}}}}}}}
    OutcomeUnknown: {description: "JetStream did not answer: it may have been done", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [outcome_unknown]}}}}}}}}
    Other: {description: "what any call can be answered", headers: {Fairlead-State: {$ref: "#/components/headers/State"}}, content: {application/json: {schema: {allOf: [{$ref: "#/components/schemas/ErrorBody"}], properties: {error: {properties: {code: {enum: [forbidden, internal, overloaded, not_found, method_not_allowed]}}}}}}}}
  schemas:
    # Words and values
    Name: {type: string, pattern: "^[A-Za-z0-9_-]{1,48}$"}
    Duration: {type: string, description: "with units: 250ms, 30s, 1h30m, 7d; values.md has more spellings", pattern: "^([0-9]+(\\.[0-9]*)?(ns|us|µs|ms|s|m|h|d|w))+$"}
    Level: {description: "a level: its number, 0 the highest, or its name", minimum: 0, maximum: 99}
    WeightValue: {description: "a number or its text: above 0, at most 1000; three decimals count", exclusiveMinimum: 0, maximum: 1000}
    Lock: {type: string, maxLength: 256, description: "a name that the job holds from its first start until it ends, such as doc-17"}
    LockLimit: {type: integer, format: int64, minimum: 1, maximum: 1000000, description: "the job first starts only while its lock has fewer holders; the default is 1, which answers leave out"}
    Kind: {type: string, maxLength: 128, description: "what a job does, such as billing.send_invoice"}
    Dedup: {description: "when a second publish of the id is a duplicate. window: within the queue's dedup_window. unfinished: while a job of that id has not ended. none: never. Without it, window applies, but a delayed job and one without a delay are never duplicates", enum: [window, unfinished, none]}
    Headers: {type: object, description: names in lower case, additionalProperties: {type: string}}
    Base64: {type: string, contentEncoding: base64}
    Code:
      description: names an error for programs
      enum: [bad_request, priority_out_of_range, invalid_key, invalid_weight, invalid_header, forbidden, unknown_queue, unknown_capsule, unknown, unknown_handle, unknown_job, replaced, steps_deleted,
        not_found, method_not_allowed, unknown_session, needs_fair_share, payload_too_large, queue_full, internal, broker_unavailable,
        unknown_schedule, schedule_in_config, needs_steps, wait_timed_out, job_delayed, ambiguous_id, not_rerunnable,
        overloaded, outcome_unknown, already_settled, cancelled, expired, lease_lost, unavailable]
    Status:
      description: "what became of a settlement. unavailable: not known to be done, ask again. invalid: it has a mistake and no effect, but the others of its list count. A list without a valid settlement gets 400"
      enum: [ok, already_settled, cancelled, expired, unknown, lease_lost, unavailable, invalid]
    ErrorBody:
      type: object
      required: [error]
      properties: {error: {$ref: "#/components/schemas/Error"}}
    Error:
      type: object
      required: [code, message]
      properties:
        code: {$ref: "#/components/schemas/Code"}
        message: {type: string, description: what to do about it}
        reason: {description: "of queue_full: which limit; of broker_unavailable: store_full, bucket_full, or none", enum: [max_messages, max_bytes, max_messages_per_key, max_delayed_per_key, max_schedules_per_key, schedule_bytes, step_bytes, lower_than_all, share, max_age, store_full, bucket_full]}

    # Publish
    Checked:
      type: object
      required: [duplicate]
      properties:
        duplicate: {type: boolean, description: "the publish would store nothing, so it needs no room"}
    Published:
      type: object
      required: [queue, priority, key, duplicate]
      properties:
        queue: {type: string}
        priority: {type: integer, format: int64, description: "the level that it was stored at; of a duplicate the first one's, as long as that is there"}
        key: {type: string, description: "\"\" without one"}
        seq: {type: integer, format: int64, description: its number in the queue's stream; not of a delayed one}
        delayed: {type: string, description: "of a delayed message: its handle"}
        duplicate: {type: boolean, description: it was stored before}
    Emitted:
      type: object
      required: [seq, duplicate]
      properties:
        seq: {type: integer, format: int64, description: "its number in the event stream; its jobs have other numbers"}
        duplicate: {type: boolean, description: "it was stored before, and seq is the earlier event's"}
    Subscription:
      type: object
      description: "how far a queue is behind its events; a few seconds old"
      required: [queue, topics, lag, lag_seconds, aged_out]
      properties:
        queue: {type: string}
        topics: {type: array, items: {type: string}, description: "the patterns of subscribe"}
        lag: {type: integer, format: int64, description: "events that wait to be copied into the queue"}
        lag_seconds: {type: number, description: "the age of the oldest of them"}
        aged_out: {type: integer, format: int64, description: "events that were dropped before they were copied; 0 again a day after the latest"}
        aged_out_at: {type: string, format: date-time, description: "when that last happened, or may have happened"}
    BatchMessage:
      type: object
      additionalProperties: false
      properties:
        data: {description: "a string is the payload; other JSON is stored as its text, as application/json"}
        data_base64: {$ref: "#/components/schemas/Base64"}
        priority: {$ref: "#/components/schemas/Level"}
        key: {description: "a string, which is not percent-encoded, or a number, which counts digit for digit"}
        compress: {type: string, enum: [gzip], description: store this one compressed}
        plan: {type: string, description: "the tenant's from now on, a name under the queue's plans"}
        weight: {$ref: "#/components/schemas/WeightValue"}
        id: {description: a string or a number, maxLength: 256}
        dedup: {$ref: "#/components/schemas/Dedup"}
        kind: {$ref: "#/components/schemas/Kind"}
        lock: {$ref: "#/components/schemas/Lock"}
        lock_limit: {$ref: "#/components/schemas/LockLimit"}
        replace: {description: "a boolean or a duration. With an id: take the place of the message of that id that waits"}
        delay: {$ref: "#/components/schemas/Duration"}
        at: {type: string, format: date-time}
        ttl: {$ref: "#/components/schemas/Duration"}
        content_type: {type: string}
        headers: {$ref: "#/components/schemas/Headers"}
        cost: {minimum: 0, maximum: 1000000000, description: "what the job will use: a whole number or its text. Default: 1"}
        timeout: {$ref: "#/components/schemas/Duration"}
        priority_scale:
          type: string
          enum: [nearest, reversed, relative]
          description: >-
            makes the priority any whole number, which the agent maps to a level. nearest: 0 is the highest level. reversed: 0 is the
            lowest level. relative: 0 is the default level, 100 the highest and -100 the lowest
        plan_optional: {type: boolean, description: "if true, a queue that lacks the plan takes the job without it"}
    BatchResult:
      type: object
      description: either what was stored, or the error of this line
      if: {required: [error]}
      then: {not: {required: [duplicate]}}
      else: {required: [duplicate]}
      properties:
        seq: {type: integer, format: int64}
        delayed: {type: string}
        duplicate: {type: boolean}
        error: {$ref: "#/components/schemas/Error"}

    # Take and settle
    Delivery:
      type: object
      required: [token, queue, priority, key, seq, attempt, enqueued_at, deadline, fence, cost, max_attempts, snoozes, headers]
      properties:
        token: {type: string, description: names this delivery; settle with it}
        queue: {type: string}
        priority: {type: integer, format: int64}
        key: {type: string}
        seq: {type: integer, format: int64}
        attempt: {type: integer, format: int64, minimum: 1}
        id: {type: string}
        kind: {$ref: "#/components/schemas/Kind"}
        lock: {$ref: "#/components/schemas/Lock"}
        lock_limit: {$ref: "#/components/schemas/LockLimit"}
        enqueued_at: {type: string, format: date-time}
        deadline: {type: string, format: date-time, description: when the lease ends}
        fence: {type: integer, format: int64, description: "0, unless the queue has a single active consumer: then a number that rises at each change of worker, and after each lost attempt"}
        content_type: {type: string}
        headers: {$ref: "#/components/schemas/Headers"}
        data: {type: string, description: the payload when it is valid UTF-8}
        data_base64: {$ref: "#/components/schemas/Base64"}
        cost: {type: integer, format: int64, description: as the publisher declared it}
        max_attempts: {type: integer, format: int64, description: "0: no limit"}
        snoozes: {type: integer, format: int64, description: how often it was returned without using an attempt}
        dead_retry: {type: boolean, description: "true if the job was retried from the dead letters; else absent"}
        timeout_at: {type: string, format: date-time, description: "when this run is revoked, however often it is extended"}
        give_way_at: {type: string, format: date-time, description: "from this time on, ask between steps whether to give way. Absent without steps.give_way"}
    StepValue: {description: "any JSON value of up to 256 KiB"}
    StepLog:
      type: object
      description: what a job that is done has done, without the values
      required: [steps]
      properties:
        steps: {type: array, items: {$ref: "#/components/schemas/LoggedStep"}, description: "the latest 20, oldest first"}
        earlier: {type: integer, format: int64, description: how many came before those}
    LoggedStep:
      type: object
      required: [name, at]
      properties:
        name: {type: string}
        at: {type: string, format: date-time, description: when it was stored}
        signal: {type: boolean, description: the outcome of a wait}
        timed_out: {type: boolean, description: that wait has timed out}
    Step:
      type: object
      required: [name, at]
      properties:
        name: {type: string}
        at: {type: string, format: date-time, description: when the step was stored}
        value: {$ref: "#/components/schemas/StepValue"}
        cost: {type: integer, format: int64, description: "what the step has cost; absent if it had no cost"}
        signal: {type: boolean, description: "in a lookup: this is the outcome of a wait, whose value is null after a timeout"}
    Charged:
      type: object
      required: [charged]
      properties:
        charged: {type: boolean, description: "false: snooze the job for 0s, with the pause budget"}
    SignalWait:
      type: object
      description: exactly one member is present
      properties:
        value: {$ref: "#/components/schemas/StepValue"}
        timed_out: {type: boolean}
        until: {type: string, format: date-time, description: "snooze the job until then, with the pause signal, and ask again in the next run"}
    Signalled:
      type: object
      required: [seq, duplicate]
      properties:
        seq: {type: integer, format: int64, description: the job that gets the signal}
        duplicate: {type: boolean}
    AwaitedSignal:
      type: object
      required: [name, until]
      properties:
        name: {type: string}
        until: {type: string, format: date-time, description: when the wait times out}
    GiveWay:
      type: object
      required: [give_way]
      properties:
        give_way: {type: boolean, description: "true: snooze the job for 0s, to free its slot"}
    Settlement:
      type: object
      additionalProperties: false
      required: [token, result]
      properties:
        token: {type: string}
        result: {description: "ack: done. nack: try again. reject: to the dead letters. snooze: try later without using an attempt. extend: still on it. unstarted: a prefetched job returns to its place", enum: [ack, nack, reject, snooze, extend, unstarted]}
        delay: {$ref: "#/components/schemas/Duration", description: "required for snooze, optional for nack. Default: the queue's backoff"}
        reason: {type: string, description: "of nack, reject and snooze, and of an ack with the cause error"}
        lease: {$ref: "#/components/schemas/Duration", description: "of extend. Default: the delivery's own"}
        scope: {description: "of snooze. key holds back all jobs of the tenant, queue those of all tenants", enum: [job, key, queue]}
        cost: {type: integer, format: int64, minimum: 0, maximum: 1000000000, description: "what the attempt really used; not with extend"}
        output: {description: "of ack: any JSON value, kept if the queue has a history"}
        output_dropped: {type: boolean, description: "of an ack without output: the job had one that could not be sent"}
        progress: {description: "of extend and of a pause: any JSON value. One of more than 1 KiB is dropped"}
        pause: {$ref: "#/components/schemas/PauseReason", description: "marks a snooze of one job as a pause. give_way, stopping and budget need the delay 0s"}
        no_work: {type: boolean, description: "of the pause sleep: the run has begun no new step, and is refunded"}
        cause: {$ref: "#/components/schemas/Cause"}
    Cause: {description: "what happened. error makes an ack or a reject count as a failed attempt. The other two get the queue's unknown_kind_grace", enum: [error, unknown_kind, invalid_payload]}
    PauseReason: {description: "why a job pauses between its steps. Only the agent gives the reason storage", enum: [sleep, give_way, stopping, budget, signal, storage]}
    SettleResult:
      type: object
      required: [token, status]
      properties:
        token: {type: string}
        status: {$ref: "#/components/schemas/Status"}
        dropped: {description: "the field that was too large to keep. The rest of the settlement counts", enum: [output, progress]}
        error: {type: string, description: "of the first 100 invalid settlements: what is wrong"}
    SettleResponse:
      type: object
      required: [results]
      properties: {results: {type: array, items: {$ref: "#/components/schemas/SettleResult"}}}
    SettleFailed:
      type: object
      description: what is not listed is ok
      required: [settle_failed]
      properties: {settle_failed: {type: array, minItems: 1, items: {$ref: "#/components/schemas/SettleResult"}}}
    TopicLine:
      type: object
      description: "the confirmation, an event or a broadcast"
      properties:
        subscribed: {type: string, description: "the first line only: the topic"}
        event: {enum: [ping, dropped]}
        count: {type: integer, format: int64, description: "of dropped: how many broadcasts the subscriber has missed here, because it read too slowly"}
        content_type: {type: string}
        data: {type: string, description: the payload when it is valid UTF-8}
        data_base64: {$ref: "#/components/schemas/Base64"}
    Event:
      type: object
      description: the first line has session only, the others have event
      properties:
        session: {type: string, description: name it in pulls}
        event: {description: "clients ignore events that they do not know", enum: [ping, revoked, draining]}
        token: {type: string, description: "of revoked: the delivery that is not this app's any more"}
        reason: {description: of revoked, enum: [expired, lease_lost, cancelled, timeout]}

    # Read
    AgentStatus:
      type: object
      required: [agent, version, state, pid, started_at, uptime_seconds, broker, capsules, peers]
      properties:
        agent: {type: string, description: its id}
        version: {type: string}
        state: {enum: [active, draining]}
        pid: {type: integer, format: int64}
        started_at: {type: string, format: date-time}
        uptime_seconds: {type: number}
        broker: {$ref: "#/components/schemas/BrokerStatus"}
        capsules: {type: array, items: {$ref: "#/components/schemas/CapsuleStatus"}}
        peers: {type: array, items: {$ref: "#/components/schemas/Peer"}}
        warnings: {type: array, items: {type: string}}
        problems: {type: array, items: {$ref: "#/components/schemas/Problem"}, description: why queues cannot serve}
        store_lost_at: {type: string, format: date-time, description: "when the agent noticed that NATS has lost its store; absent again once that store is back, a backup is restored, or the loss is accepted"}
        durability: {type: array, items: {$ref: "#/components/schemas/Durability"}, description: "what a power cut can lose; without the queues whose streams the agent has not seen"}
        subscriptions: {type: array, items: {$ref: "#/components/schemas/Subscription"}, description: "one for each queue that subscribes to events"}
        outbox: {$ref: "#/components/schemas/OutboxStatus"}
        publish_tokens: {type: boolean, description: "the agent honours the header x-fairlead-once, and knows of no agent of its queues that ignores it"}
    OutboxStatus:
      type: object
      description: the agent's relay and its table; absent without the setting outbox
      required: [working, oldest_age_seconds, relayed]
      properties:
        working: {type: boolean, description: "the relay can use the database, even if another relay has its turn"}
        error: {type: string, description: why it is not working; absent until its first attempt has ended}
        rows: {type: integer, format: int64, description: "rows that are not jobs yet, as of a few seconds ago; absent while the table cannot be read"}
        rows_estimated: {type: boolean, description: "beyond 10,000, rows is PostgreSQL's estimate"}
        oldest_age_seconds: {type: number, description: "0 if no row waits, or if rows is absent"}
        relayed: {type: integer, format: int64, description: rows that this agent has published since it started}
        duplicates: {type: integer, format: int64, description: "those of them that became no job, because an earlier job had the id in their options"}
        table: {type: string, description: "the table that the relay reads, with its schema; absent while it cannot be read"}
    Durability:
      type: object
      description: queues that are stored alike
      required: [queues, storage, replicas, at_risk, says]
      properties:
        queues: {type: array, items: {type: string}}
        storage: {enum: [file, memory]}
        replicas: {type: integer, format: int64}
        at_risk: {enum: [nothing, recent_writes, everything, unknown], description: "in a power cut at all their servers; unknown: the syncs of a cluster or an external server are not proved"}
        sync_interval_seconds: {type: number, description: "the age of the oldest write at risk, if an embedded server syncs at intervals"}
        says: {type: string, description: all of it in a sentence}
    BrokerStatus:
      type: object
      required: [connected, embedded, reconnects]
      properties:
        connected: {type: boolean}
        url: {type: string}
        server: {type: string, description: name and version}
        embedded: {type: boolean}
        reconnects: {type: integer, format: int64}
        last_error: {type: string}
    CapsuleStatus:
      type: object
      required: [name, queues, concurrency, credit, in_flight, pulls, demand, delivered, takes, empty_takes]
      properties:
        name: {type: string}
        queues: {type: array, items: {$ref: "#/components/schemas/CapsuleQueue"}}
        concurrency: {type: integer, format: int64}
        credit: {type: integer, format: int64, description: asked for and not got}
        in_flight: {type: integer, format: int64, description: delivered and not settled}
        pulls: {type: integer, format: int64, description: that wait}
        demand: {type: boolean, description: an app uses it}
        delivered: {type: integer, format: int64}
        takes: {type: integer, format: int64, description: requests for messages to the leaders of queues}
        empty_takes: {type: integer, format: int64, description: those that brought nothing}
        limited: {type: boolean, description: workers have free handlers that concurrency keeps idle}
        failing: {type: boolean, description: its last failing_after attempts have all failed}
        slots: {type: integer, format: int64, description: "that its workers declare; absent if a worker declares none"}
        order: {enum: [turns], description: absent if an earlier queue always goes first}
    CapsuleQueue:
      type: object
      required: [name, backs_off]
      properties:
        name: {type: string}
        backs_off: {type: boolean}
        back_off_for: {type: string}
        lease: {description: of a queue with a single active consumer, enum: [holder, handing_over, standby, idle]}
        lease_holder: {type: string, description: agent/capsule}
        fence: {type: integer, format: int64}
        lease_age_seconds: {type: number}
        paused: {type: boolean}
        paused_keys: {type: integer, format: int64}
        paused_kinds: {type: integer, format: int64}
        leader: {type: string, description: "the agent that decides for the queue; none for a moment when it changes"}
        why: {type: string, description: why the capsule does not work on the queue now}
    Peer:
      type: object
      required: [agent, capsule, queues, consumer_priority, demand, age_seconds]
      properties:
        agent: {type: string}
        capsule: {type: string}
        queues: {type: array, items: {type: string}}
        consumer_priority: {type: integer, format: int64}
        demand: {type: boolean}
        age_seconds: {type: number, description: since its last heartbeat}
        failing: {type: boolean, description: its last failing_after attempts have all failed}
    Overview:
      type: object
      required: [at, took_seconds, status, queues]
      properties:
        at: {type: string, format: date-time}
        took_seconds: {type: number}
        status: {$ref: "#/components/schemas/AgentStatus"}
        queues: {type: array, items: {$ref: "#/components/schemas/QueueOverview"}}
        problem: {type: string, description: why some queues are shown as they were}
    QueueOverview:
      type: object
      required: [name, priority_levels, waiting, in_flight, delayed, dead, bytes, fair_share, levels, oldest_age_seconds, window_seconds, deliveries, delivered_per_second, tenants, tenants_active, rest, quiet, noisy, latest, as_of, held_back]
      properties:
        kinds: {type: array, items: {$ref: "#/components/schemas/KindStat"}, description: "the busiest and the most failing kinds, and all paused ones"}
        kinds_total: {type: integer, format: int64}
        culprit: {$ref: "#/components/schemas/Culprit"}
        pause: {$ref: "#/components/schemas/Said"}
        paused_kinds: {type: array, items: {$ref: "#/components/schemas/PausedKind"}}
        name: {type: string}
        priority_levels: {type: integer, format: int64}
        waiting: {type: integer, format: int64, description: can be delivered now}
        in_flight: {type: integer, format: int64}
        delayed: {type: integer, format: int64, description: "backs off, or waits for its time"}
        retrying: {type: integer, format: int64, description: the part of delayed that backs off or is snoozed}
        paused_jobs: {type: integer, format: int64, description: the part of retrying that has paused between steps}
        dead: {type: integer, format: int64}
        bytes: {type: integer, format: int64}
        paused: {type: boolean}
        fair_share: {type: boolean}
        levels: {type: array, items: {$ref: "#/components/schemas/LevelOverview"}}
        oldest_age_seconds: {type: number}
        window_seconds: {type: number, description: of what time the rates are; 0 in the first overview}
        deliveries: {type: integer, format: int64, description: "by all agents, within the window"}
        leader: {type: string}
        share_by: {type: string, enum: [turns, time, cost]}
        slot_remedies: {type: string, description: "what would help if a noisy tenant's slow jobs held the slots"}
        work: {$ref: "#/components/schemas/Work"}
        delivered_per_second: {type: number}
        tenants: {type: array, description: "those with the most waiting, and those that got the most", items: {$ref: "#/components/schemas/TenantOverview"}}
        unlisted_time_shares: {type: object, additionalProperties: {type: number}, description: "by key: the shares of recent worker time of the busiest tenants that are not listed"}
        tenants_active: {type: integer, format: int64}
        rest: {$ref: "#/components/schemas/TenantsOverview"}
        quiet: {$ref: "#/components/schemas/TenantsOverview"}
        noisy: {$ref: "#/components/schemas/TenantsOverview"}
        latest: {type: array, description: "dead letters; empty on the sockets", items: {$ref: "#/components/schemas/DeadLetter"}}
        as_of: {type: string, format: date-time, description: older than the overview when the queue could not be looked at since}
        held_back: {type: array, items: {$ref: "#/components/schemas/HeldBack"}, description: what waits because of a limit}
        warnings: {type: array, items: {type: string}}
        problems: {type: array, items: {$ref: "#/components/schemas/Problem"}, description: why the queue cannot serve}
        unknown: {type: boolean, description: "in a list: the leader did not answer, so the numbers mean nothing"}
        advice: {type: string, description: a setting that would serve the tenants better}
    LevelOverview:
      type: object
      required: [runnable, priority, waiting, in_flight, delayed, oldest_age_seconds, delivered_per_second]
      properties:
        runnable: {type: integer, format: int64}
        usage: {$ref: "#/components/schemas/Usage"}
        priority: {type: integer, format: int64}
        name: {type: string}
        waiting: {type: integer, format: int64}
        in_flight: {type: integer, format: int64}
        delayed: {type: integer, format: int64}
        retrying: {type: integer, format: int64, description: the part of delayed that backs off or is snoozed}
        paused_jobs: {type: integer, format: int64, description: the part of retrying that has paused between steps}
        delayed_retries: {type: integer, format: int64, description: "the part of delayed that is a framework's retries; absent if the queue has over 100,000 delayed jobs"}
        oldest_age_seconds: {type: number}
        delivered_per_second: {type: number}
    TenantOverview:
      type: object
      required: [key, noisy, waiting, in_flight, weight, delivered_per_second, share, fair_share, waited_seconds, longest_wait_seconds, oldest_age_seconds]
      properties:
        key: {type: string}
        noisy: {type: boolean, description: "it has far more waiting or far more worker time than others, or had within the window"}
        outsized: {type: boolean, description: "it has far more waiting, but gets less than its fair share: it counts as neither noisy nor quiet"}
        cost_left: {type: integer, format: int64, description: "what is left of its plan's cost_rate; below zero, a debt"}
        retrying: {type: integer, format: int64}
        paused_jobs: {type: integer, format: int64, description: the part of retrying that has paused between steps}
        delayed_retries: {type: integer, format: int64, description: "its delayed jobs that are a framework's retries"}
        plan: {type: string}
        work: {$ref: "#/components/schemas/Work"}
        paused: {type: boolean}
        waiting: {type: integer, format: int64}
        in_flight: {type: integer, format: int64}
        weight: {type: number}
        delivered_per_second: {type: number}
        share: {type: number, description: "of the deliveries that were not snoozed, 0 to 1"}
        fair_share: {type: number, description: "of the weights of all active tenants, 0 to 1"}
        waited_seconds: {type: number, description: "the mean time from publish to delivery, retries included"}
        longest_wait_seconds: {type: number}
        oldest_age_seconds: {type: number, description: "of its oldest message; -1: not looked at"}
    TenantsOverview:
      type: object
      required: [tenants, waiting, deliveries, delivered_per_second, share, fair_share, waited_seconds, longest_wait_seconds, oldest_age_seconds]
      properties:
        tenants: {type: integer, format: int64}
        waiting: {type: integer, format: int64}
        deliveries: {type: integer, format: int64}
        delivered_per_second: {type: number}
        share: {type: number}
        fair_share: {type: number}
        waited_seconds: {type: number}
        longest_wait_seconds: {type: number}
        oldest_age_seconds: {type: number, description: "-1: not looked at"}
        work: {$ref: "#/components/schemas/Work"}
    Work:
      type: object
      description: Recent attempts on all agents, with a half-life of 30 seconds.
      required: [time_share, cost_share, measured, failure_rate, run_seconds]
      properties:
        time_share: {type: number, description: "of the queue's worker time, 0 to 1"}
        cost_share: {type: number, description: "of the cost settled within the window, 0 to 1"}
        measured: {type: boolean, description: false if no attempt has ended for minutes}
        failure_rate: {type: number, description: "of the attempts that ended, 0 to 1"}
        run_seconds: {type: number, description: their mean duration}
        done_per_second: {type: number, description: acks within the window}
        snoozed_per_second: {type: number, description: "snoozes within the window; they are no attempts"}
        cost_per_second: {type: number, description: cost settled within the window}
    QueueSummary:
      type: object
      required: [name, priority_levels, waiting, in_flight, delayed, dead, bytes, held_back]
      properties:
        name: {type: string}
        priority_levels: {type: integer, format: int64}
        waiting: {type: integer, format: int64, description: can be delivered now}
        in_flight: {type: integer, format: int64}
        delayed: {type: integer, format: int64, description: "backs off, or waits for its time"}
        retrying: {type: integer, format: int64, description: the part of delayed that backs off or is snoozed}
        paused_jobs: {type: integer, format: int64, description: the part of retrying that has paused between steps}
        dead: {type: integer, format: int64}
        bytes: {type: integer, format: int64}
        paused: {type: boolean}
        held_back: {type: array, items: {$ref: "#/components/schemas/HeldBack"}, description: "what waits because of a limit: the main reason"}
        problems: {type: array, items: {$ref: "#/components/schemas/Problem"}, description: why the queue cannot serve}
        unknown: {type: boolean, description: "in a list: the leader did not answer, so the numbers mean nothing"}
        advice: {type: string, description: a setting that would serve the tenants better}
    QueueList:
      type: object
      required: [queues]
      properties: {queues: {type: array, items: {$ref: "#/components/schemas/QueueSummary"}}}
    QueueStatus:
      type: object
      required: [runnable, oldest_runnable_seconds, name, priority_levels, waiting, in_flight, delayed, dead, bytes, definition, levels, keys, keys_total, oldest_age_seconds, limits, held_back, controls, leader]
      properties:
        name: {type: string}
        priority_levels: {type: integer, format: int64}
        lost: {type: integer, format: int64, description: "jobs that have left the stream without ending; it returns to 0 a day after the latest loss"}
        waiting: {type: integer, format: int64, description: can be delivered now}
        in_flight: {type: integer, format: int64}
        delayed: {type: integer, format: int64, description: "backs off, or waits for its time"}
        retrying: {type: integer, format: int64, description: the part of delayed that backs off or is snoozed}
        paused_jobs: {type: integer, format: int64, description: the part of retrying that has paused between steps}
        dead: {type: integer, format: int64}
        bytes: {type: integer, format: int64}
        paused: {type: boolean}
        definition: {type: object, description: "the one in force, as in the file", additionalProperties: true}
        levels: {type: array, items: {$ref: "#/components/schemas/LevelStat"}}
        keys: {type: array, items: {$ref: "#/components/schemas/KeyStat"}, description: largest first}
        keys_total: {type: integer, format: int64}
        runnable: {type: integer, format: int64, description: "could start now, given enough workers: no pause, limit or snooze holds them"}
        oldest_runnable_seconds: {type: number}
        usage: {$ref: "#/components/schemas/Usage"}
        busiest: {type: array, items: {$ref: "#/components/schemas/KeyStat"}, description: up to 32 tenants by recent worker time}
        kinds: {type: array, items: {$ref: "#/components/schemas/KindStat"}, description: "the kinds that have run under this leader, by recent worker time, and the paused ones"}
        oldest_age_seconds: {type: number}
        limits:
          type: object
          description: "of the definition, under their names in the file"
          additionalProperties: true
          properties:
            cost_burst: {type: integer, format: int64, description: "the most that the budget of cost_rate can hold; 0 means the amount of cost_rate, or a sixtieth of an amount per minute"}
        held_back: {type: array, items: {$ref: "#/components/schemas/HeldBack"}, description: what waits because of a limit}
        controls: {$ref: "#/components/schemas/QueueControls"}
        leader: {type: string, description: "the agent that decides for the queue, and knows these numbers"}
        stopped_by: {type: array, items: {$ref: "#/components/schemas/Store"}, description: the stores that are so full that some jobs do not start}
        failed_waiting: {type: integer, format: int64, description: "the failed jobs that stay in the queue until they can become dead letters"}
        dead_dropped: {type: integer, format: int64, description: "the dead letters that the leader's agent has dropped since it started"}
        memory_needed_bytes: {type: integer, format: int64, description: "the memory limit that the agents should have; absent unless the leader is near its limit"}
        streams: {type: array, items: {$ref: "#/components/schemas/StreamUsage"}, description: "the queue's streams in NATS, except those that the agent could not read"}
        journal_requires: {type: array, items: {type: string}, description: the features that an agent needs to lead the queue}
        at_share: {type: array, items: {$ref: "#/components/schemas/AtShare"}, description: up to eight tenants for each store that hold their share of it}
        schedules: {type: array, items: {$ref: "#/components/schemas/Upcoming"}}
        api_schedules: {type: integer, format: int64, description: "how many schedules were set through the API; a few seconds old"}
        subscription: {$ref: "#/components/schemas/Subscription"}
        failing_schedules: {type: integer, format: int64, description: "how many schedules of any origin have a last_error; a few seconds old"}
        schedules_due: {type: boolean, description: "the leader may be about to publish the job of an overdue schedule, as after an outage"}
        warnings: {type: array, items: {type: string}}
        problems: {type: array, items: {$ref: "#/components/schemas/Problem"}, description: why the queue cannot serve}
        unknown: {type: boolean, description: "in a list: the leader did not answer, so the numbers mean nothing"}
        advice: {type: string, description: a setting that would serve the tenants better}
    WorkerList:
      type: object
      required: [workers]
      properties:
        workers: {type: array, items: {$ref: "#/components/schemas/Worker"}}
    Worker:
      type: object
      required: [connected_seconds, slots, running, acks, failures, jobs]
      properties:
        host: {type: string, description: absent if the client did not send it}
        pid: {type: integer, format: int64, description: absent if the client did not send it}
        no_session: {type: boolean, description: marks the entry for jobs that were pulled without a session or from another agent}
        connected_seconds: {type: number}
        slots: {type: integer, format: int64, description: "the sum of its sessions' Fairlead-Slots"}
        running: {type: integer, format: int64}
        acks: {type: integer, format: int64}
        failures: {type: integer, format: int64, description: "nacks, rejections, timeouts and expired leases"}
        prefetch: {enum: [all, keep_one, ordering, in_flight, rate, max_attempts, fixed_concurrency, isolation, standby, draining, few_handlers, no_backlog], description: "if the worker asks to prefetch: its invitation, which is all or keep_one, or else why it has none"}
        jobs: {type: array, maxItems: 100, items: {$ref: "#/components/schemas/WorkerJob"}, description: "revoked jobs first, and then the oldest"}
    WorkerJob:
      type: object
      required: [queue, seq, key, attempt, running_seconds]
      properties:
        queue: {type: string}
        seq: {type: integer, format: int64}
        key: {type: string}
        id: {type: string}
        kind: {type: string}
        attempt: {type: integer, format: int64}
        running_seconds: {type: number}
        revoked: {enum: [cancelled, timeout], description: why the worker has been told to stop the job}
    Schedule:
      type: object
      required: [queue, name, key, from, next_at, last_at, last_error, options]
      properties:
        queue: {type: string}
        name: {type: string}
        key: {type: string}
        from: {enum: [api, config]}
        cron: {type: string}
        timezone: {type: string}
        every: {type: string}
        kind: {type: string}
        dedup: {enum: [unfinished]}
        next_at: {type: [string, "null"], format: date-time, description: null only if the stored schedule is damaged or missing}
        last_at: {type: [string, "null"], format: date-time, description: the latest tick that has published a job}
        last_error: {type: string, description: "why the latest tick could not be published; empty again when one has been"}
        skipped_at: {type: string, format: date-time, description: "the latest tick, if dedup: unfinished skipped it"}
        blocked_by: {type: string, description: the id of the job that had not ended at skipped_at}
        paused: {$ref: "#/components/schemas/Said"}
        missing: {type: boolean, description: "only the pause is left, as when the schedule was removed from the configuration file"}
        options: {type: object, additionalProperties: {type: string}, description: "the headers of the stored publish, by their names in lower case. A user who may not pull from the queue gets no application or trace headers"}
        data: {type: string, description: "the payload, if it is UTF-8; only in the GET of one schedule"}
        data_base64: {type: string, contentEncoding: base64, description: the payload otherwise}
    ScheduleList:
      type: object
      required: [schedules]
      properties:
        schedules: {type: array, items: {$ref: "#/components/schemas/Schedule"}}
        next: {type: string, description: absent on the last page}
    StreamUsage:
      type: object
      required: [name, setting, bytes, max_bytes]
      properties:
        name: {type: string}
        setting: {type: string, description: "the setting for the stream's size, such as storage.journal_bytes"}
        bytes: {type: integer, format: int64, description: what the stream holds}
        max_bytes: {type: integer, format: int64, description: "the size in force, which can differ from the setting; 0 means no limit"}
    Upcoming:
      type: object
      required: [name, next]
      properties:
        name: {type: string, description: the schedule's}
        next: {type: string, format: date-time, description: when it publishes its next message}
        paused: {type: boolean, description: it publishes nothing until it is resumed}
    LevelStat:
      type: object
      required: [runnable, priority, waiting, in_flight, delayed, oldest_age_seconds]
      properties:
        priority: {type: integer, format: int64}
        name: {type: string}
        waiting: {type: integer, format: int64}
        in_flight: {type: integer, format: int64}
        delayed: {type: integer, format: int64}
        retrying: {type: integer, format: int64, description: the part of delayed that backs off or is snoozed}
        paused_jobs: {type: integer, format: int64, description: the part of retrying that has paused between steps}
        oldest_age_seconds: {type: number}
        runnable: {type: integer, format: int64, description: "could start now, given enough workers: no pause, limit or snooze holds them"}
        usage: {$ref: "#/components/schemas/Usage"}
    Usage:
      type: object
      description: Sums over all agents. They restart when the leader changes.
      required: [since, started, ended, acked, failed, timed_out, crashed, snoozed, cost, worker_seconds, run_seconds, wait_seconds, age_seconds, recent_worker_seconds, recent_started]
      properties:
        since: {type: string, format: date-time}
        started: {type: integer, format: int64, description: "deliveries"}
        ended: {type: integer, format: int64, description: "deliveries that freed their slot"}
        acked: {type: integer, format: int64, description: "of the ended"}
        failed: {type: integer, format: int64, description: "nacked, rejected, lost or timed out"}
        timed_out: {type: integer, format: int64, description: "of the failed"}
        crashed: {type: integer, format: int64, description: "of the failed: ended with their session or agent"}
        snoozed: {type: integer, format: int64, description: "of the ended"}
        cost: {type: integer, format: int64, description: "of the ended, as corrected"}
        worker_seconds: {type: number, description: "slots held, including by running jobs"}
        run_seconds: {type: number, description: "durations of the ended"}
        snoozed_seconds: {type: number, description: the part of run_seconds that ended in a snooze}
        wait_seconds: {type: number, description: "of the started, since they were stored or could be retried"}
        age_seconds: {type: number, description: "of the started, since they were stored"}
        recent_worker_seconds: {type: number, description: "worker_seconds, halved every 30 s"}
        recent_ended: {type: number, description: "ended with a half-life of 30 seconds, without deliveries that were snoozed or reached no app"}
        recent_snoozed: {type: number, description: snoozed with the same half-life}
        recent_failed: {type: number, description: failed with the same half-life}
        recent_run_seconds: {type: number, description: the durations of recent_ended}
        peak_wait_seconds: {type: number, description: the longest wait among the starts of the last 2 to 4 seconds}
        peak_age_seconds: {type: number, description: the greatest age among them}
        recent_started: {type: number, description: "started, halved every 30 s"}
    Store: {description: "what tenants share under fair_share.storage. retrying is the room for jobs that sleep or back off", enum: [jobs, delayed, dead_letters, steps, retrying, history, journal]}
    Amount:
      type: object
      required: [count, bytes]
      properties:
        count: {type: integer, format: int64, description: "jobs, dead letters, steps or entries"}
        bytes: {type: integer, format: int64}
    Holding:
      type: object
      required: [store, held, used, limit]
      properties:
        store: {$ref: "#/components/schemas/Store"}
        held: {$ref: "#/components/schemas/Amount", description: by this tenant. The bytes are an estimate}
        used: {$ref: "#/components/schemas/Amount", description: by all tenants}
        limit: {$ref: "#/components/schemas/Amount", description: 0 means no limit}
        at_share: {type: boolean, description: the tenant holds as much as is still free}
    AtShare:
      type: object
      required: [key, store, says]
      properties:
        key: {type: string}
        store: {$ref: "#/components/schemas/Store"}
        says: {type: string, description: "the effect, and what to do"}
    HeldBack:
      type: object
      required: [waiting, because, limit, says]
      properties:
        key: {type: string, description: "the tenant whose limit it is; absent: that of the queue, unless kind is set"}
        waiting: {type: integer, format: int64}
        because: {enum: [in_flight, rate, cost_rate, headroom, snoozed, isolation, paused, ordered, lock, storage, spare_slots, slow_start]}
        limit: {type: integer, format: int64, description: "how many may be in flight, or start"}
        per: {description: of a rate, enum: [second, minute, hour, day]}
        says: {type: string, description: all of it in a sentence}
        until: {type: string, format: date-time, description: "when a snooze ends, or a rate allows the next start"}
        kind: {type: string, description: the paused kind; the entry concerns no other jobs}
        also: {type: string, description: "beside one job's lock or kind, a second reason that its tenant names too"}
        lock: {type: string, description: the lock for which one job waits}
        holder: {type: integer, format: int64, description: the sequence of the oldest job that holds that lock}
    Problem:
      type: object
      required: [queue, reason, message, since]
      properties:
        queue: {type: string}
        reason: {type: string, description: "a short name, such as no_leader"}
        message: {type: string, description: "the cause, and what to do about it"}
        since: {type: string, format: date-time}
    KeyStat:
      type: object
      required: [key, waiting, in_flight, weight, weight_from]
      properties:
        key: {type: string}
        waiting: {type: integer, format: int64}
        in_flight: {type: integer, format: int64}
        weight: {type: number}
        weight_from: {$ref: "#/components/schemas/WeightFrom"}
        plan: {type: string, description: the tenant's}
        paused: {type: boolean}
        retrying: {type: integer, format: int64, description: back off or are snoozed}
        paused_jobs: {type: integer, format: int64, description: the part of retrying that has paused between steps}
        runnable: {type: integer, format: int64, description: "could start now, given enough workers: no pause, limit or snooze holds them"}
        cost_left: {type: integer, format: int64, description: "what is left of its plan's cost_rate; below zero, a debt. Absent without such a budget"}
        usage: {$ref: "#/components/schemas/Usage"}
    WeightFrom: {description: "override: an operator. config: the definition in force. plan: the tenant's plan. messages: each message's own, else 1", enum: [override, config, plan, messages]}
    Peeked:
      type: object
      required: [queue, priority, key, seq, enqueued_at, headers]
      properties:
        queue: {type: string}
        priority: {type: integer, format: int64}
        key: {type: string}
        seq: {type: integer, format: int64}
        id: {type: string}
        kind: {$ref: "#/components/schemas/Kind"}
        lock: {$ref: "#/components/schemas/Lock"}
        lock_limit: {$ref: "#/components/schemas/LockLimit"}
        enqueued_at: {type: string, format: date-time}
        content_type: {type: string}
        headers: {$ref: "#/components/schemas/Headers"}
        data: {type: string}
        data_base64: {$ref: "#/components/schemas/Base64"}
    JobState: {description: "from done on, the job has ended", enum: [delayed, waiting, running, retrying, done, dead, cancelled, expired, evicted, purged, replaced]}
    Job:
      type: object
      required: [queue, key, priority, state, attempt, attempts]
      properties:
        queue: {type: string}
        seq: {type: integer, format: int64, description: absent until a delayed job enters its queue}
        delayed: {type: string, description: "the handle of a job that is delayed, or was"}
        id: {type: string}
        kind: {$ref: "#/components/schemas/Kind"}
        lock: {$ref: "#/components/schemas/Lock"}
        lock_limit: {$ref: "#/components/schemas/LockLimit"}
        key: {type: string}
        priority: {type: integer, format: int64}
        state: {$ref: "#/components/schemas/JobState"}
        attempt: {type: integer, format: int64, description: how many attempts have started}
        enqueued_at: {type: string, format: date-time}
        next_at: {type: string, format: date-time, description: "delayed, retrying: when it may start"}
        ended_at: {type: string, format: date-time}
        reason: {type: string, description: "dead: why it was given up"}
        retry: {type: boolean, description: "a framework's retry: it is or was delayed, with the header x-fairlead-retry"}
        retry_of: {type: integer, format: int64, description: "until a retry starts: the sequence of the job that it repeats, if the history has that job. A list has it for its first 100 such retries"}
        retry_error: {type: string, description: the error of that job}
        ahead: {type: integer, format: int64, maximum: 1000, description: "waiting: its tenant's jobs before it in its level; 1000 means that many or more"}
        place: {type: integer, format: int64, minimum: 0, description: "waiting: an estimate of how many waiting jobs, of any tenant, start before it. It can rise. Only in a lookup by sequence or id, and absent during a pause, behind a lock or isolation, and while no worker serves the queue"}
        expected_at: {type: string, format: date-time, description: "waiting: an estimate of when it starts. Absent without place, and until the leader has seen 20 jobs end"}
        at_least: {type: boolean, description: "place and expected_at are lower bounds, because ahead has reached 1000"}
        step_log: {$ref: "#/components/schemas/StepLog"}
        steps_cost: {type: integer, format: int64, description: the sum of the costs of the steps}
        waiting_for: {type: array, description: "the job's waits for signals that have no outcome yet", items: {$ref: "#/components/schemas/AwaitedSignal"}}
        steps: {type: array, maxItems: 1000, description: "unfinished or dead, in a lookup by sequence or id: the stored steps, oldest first. They have values only with payload=true", items: {$ref: "#/components/schemas/Step"}}
        held_back: {$ref: "#/components/schemas/HeldBack"}
        no_worker: {type: boolean, description: "waiting, in a lookup by sequence or id: no worker of any agent asks for the jobs of its queue"}
        attempts: {type: array, maxItems: 12, description: "the first and the latest eleven, oldest first", items: {$ref: "#/components/schemas/JobAttempt"}}
        match: {$ref: "#/components/schemas/Match"}
        progress: {description: "running: the JSON value of the latest extend"}
        paused: {$ref: "#/components/schemas/PauseReason"}
        paused_until: {type: string, format: date-time, description: when its sleep ends}
        snooze_reason: {type: string, description: "why the app snoozed it, until it starts again; it need not survive a change of leader"}
        output: {description: "done: the JSON value of the ack. That of a Django task has args and kwargs only with payload=true"}
        output_dropped: {type: boolean, description: "the output was too large to keep, or its worker could not send it"}
        steps_note: {type: string, description: "says that a dead job has lost its steps"}
        payload_note: {type: string, description: "why a lookup by sequence or id with payload=true shows no payload"}
        content_type: {type: string, description: "this and the next three only with payload=true"}
        headers: {$ref: "#/components/schemas/Headers"}
        data: {type: string}
        data_base64: {$ref: "#/components/schemas/Base64"}
    JobWait:
      type: object
      additionalProperties: false
      required: [ref]
      properties:
        ref: {type: integer, format: int64, minimum: 0, description: "your number for this wait, which its answer repeats"}
        seq: {type: integer, format: int64, minimum: 1}
        id: {type: string, description: "instead of seq: the newest job with this id"}
        key: {type: string, description: "with id. Default: every tenant"}
        wait: {$ref: "#/components/schemas/Duration", description: "at most 5m. Default: answer at once"}
        cancel: {type: boolean, description: end the wait of this ref without an answer}
    JobWaited:
      type: object
      required: [ref]
      properties:
        ref: {type: integer, format: int64}
        job: {$ref: "#/components/schemas/Job"}
        error: {$ref: "#/components/schemas/Error"}
        status: {type: integer, format: int64, description: the HTTP status that goes with the error}
    Match:
      type: object
      description: where a search has found its text in the payload, with JSON's escapes undone
      required: [before, text, after]
      properties:
        before: {type: string, description: "up to 40 characters, after … if the payload has more"}
        text: {type: string, description: as the payload spells it}
        after: {type: string, description: "up to 40 characters, and … if the payload has more"}
    JobAttempt:
      type: object
      required: [attempt]
      properties:
        attempt: {type: integer, format: int64}
        started_at: {type: string, format: date-time}
        ended_at: {type: string, format: date-time}
        agent: {type: string}
        error: {type: string}
    JobList:
      type: object
      required: [jobs]
      properties:
        jobs: {type: array, items: {$ref: "#/components/schemas/Job"}}
        next: {type: string, description: absent on the last page}
        note: {type: string, description: why an empty list may lack ended jobs}
        unsearched: {type: integer, format: int64, description: "the jobs that a search has passed over, because it could not read their payload"}
    Search:
      type: object
      required: [contains]
      properties:
        contains: {$ref: "#/components/schemas/SearchText"}
    SearchText: {type: string, minLength: 1, maxLength: 1024, description: "the payload has this text, in any case, after decompression and without JSON's escapes. Of a framework's task, only the arguments count"}
    PeekList:
      type: object
      required: [messages]
      properties: {messages: {type: array, items: {$ref: "#/components/schemas/Peeked"}}}

    # Control
    Drained:
      type: object
      required: [state]
      properties: {state: {enum: [drained, draining]}}
    Said:
      type: object
      description: through which agent it was set, and when by its clock
      properties:
        agent: {type: string}
        at: {type: string, format: date-time}
        by: {type: string, description: the user who set it}
        reason: {type: string, description: only a pause has one}
    Paused:
      type: object
      required: [queue, paused]
      properties:
        queue: {type: string}
        key: {type: string, description: absent for the whole queue}
        kind: {type: string, description: present if the call named a kind}
        schedule: {type: string, description: present if the call named a schedule}
        paused: {type: boolean}
        unsnoozed: {type: boolean, description: the resume has ended a snooze}
        note: {type: string, description: why the resume could not look for a snooze}
        agent: {type: string}
        at: {type: string, format: date-time}
        by: {type: string, description: the user who set it}
        reason: {type: string, description: only a pause has one}
    KeyWeight:
      type: object
      required: [queue, key, weight, weight_from]
      properties:
        queue: {type: string}
        key: {type: string}
        weight: {type: number}
        weight_from: {$ref: "#/components/schemas/WeightFrom"}
        plan: {type: string, description: the tenant's}
        agent: {type: string, description: of an override}
        at: {type: string, format: date-time}
        by: {type: string, description: the user who set it}
        reason: {type: string, description: only a pause has one}
    PlanFrom: {description: "by rank. override: an operator. config: the file's tenants. messages: the latest publish. default: the plan of that name", enum: [override, config, messages, default]}
    KeyPlans:
      type: object
      required: [key, plan, queues]
      properties:
        key: {type: string}
        plan: {type: string, description: empty after DELETE}
        queues: {type: array, items: {type: string}, description: "where PUT has assigned the plan, or DELETE has removed an assignment; sorted"}
        removed_from: {type: array, items: {type: string}, description: "the queues that do not define the plan, and from which PUT has removed an older assignment"}
    KeyPlan:
      type: object
      required: [queue, key, plan]
      properties:
        queue: {type: string}
        key: {type: string}
        plan: {type: string, description: empty if it has none}
        plan_from: {$ref: "#/components/schemas/PlanFrom"}
        agent: {type: string, description: of an override}
        at: {type: string, format: date-time}
        by: {type: string, description: the user who set it}
        reason: {type: string, description: only a pause has one}
    Tenant:
      type: object
      required: [queue, key, waiting, in_flight, weight, weight_from, delayed, dead, budgets, held_back]
      properties:
        pause: {$ref: "#/components/schemas/Said"}
        queue: {type: string}
        key: {type: string}
        waiting: {type: integer, format: int64}
        in_flight: {type: integer, format: int64}
        weight: {type: number}
        weight_from: {$ref: "#/components/schemas/WeightFrom"}
        plan: {type: string, description: the tenant's}
        paused: {type: boolean}
        retrying: {type: integer, format: int64, description: back off or are snoozed}
        paused_jobs: {type: integer, format: int64, description: the part of retrying that has paused between steps}
        runnable: {type: integer, format: int64, description: "could start now, given enough workers: no pause, limit or snooze holds them"}
        cost_left: {type: integer, format: int64, description: "what is left of its plan's cost_rate; below zero, a debt. Absent without such a budget"}
        usage: {$ref: "#/components/schemas/Usage"}
        plan_from: {$ref: "#/components/schemas/PlanFrom"}
        delayed: {type: integer, format: int64}
        dead: {type: integer, format: int64}
        in_flight_limit: {type: integer, format: int64, description: "how many of its jobs may run at once. Absent: any number"}
        budgets: {type: array, items: {$ref: "#/components/schemas/Budget"}}
        held_back: {type: array, items: {$ref: "#/components/schemas/HeldBack"}, description: "every rule that keeps its jobs from starting, or would if it had any: its own first, then the queue's"}
        storage: {type: array, items: {$ref: "#/components/schemas/Holding"}, description: what it holds of each store. Absent without fair_share.storage}
    Budget:
      type: object
      required: [name, limit, per, most, left]
      properties:
        name: {enum: [rate, cost_rate]}
        limit: {type: integer, format: int64, description: in each period}
        per: {enum: [second, minute, hour, day]}
        most: {type: integer, format: int64, description: what it holds when it is full}
        left: {type: integer, format: int64, description: "below zero, a debt"}
        full_at: {type: string, format: date-time, description: absent if it is full}
    Erased:
      type: object
      required: [queue, key, waiting, running, dead, gone_by]
      properties:
        queue: {type: string}
        key: {type: string}
        waiting: {type: integer, format: int64, description: "cancelled, with delayed and retrying jobs"}
        running: {type: integer, format: int64, description: "taken from apps, which are told"}
        dead: {type: integer, format: int64}
        gone_by: {type: string, format: date-time, description: "when the tenant's last payload, output and error will have left NATS"}
        payloads_remain: {type: boolean, description: "the history keeps payloads. The tenant's are hidden, but their bytes stay until gone_by, and in backups"}
        schedules: {type: integer, format: int64, description: "those that were set through the API"}
        steps: {type: integer, format: int64, description: "the stored steps of its jobs and dead letters"}
        not_overwritten: {type: boolean, description: "some jobs were deleted without overwriting them, so their bytes can stay in the files of NATS"}
    Purged:
      type: object
      required: [queue, removed, until, more]
      properties:
        queue: {type: string}
        key: {type: string, description: absent for all}
        kind: {type: string, description: absent for all}
        removed: {type: integer, format: int64}
        until: {type: integer, format: int64, description: the newest sequence that was to be removed}
        more: {type: boolean, description: "max ended it: call again, with until"}
    CancelRequest:
      type: object
      properties:
        id: {type: string, description: "the id that its publisher gave it"}
        seq: {type: integer, format: int64}
        key: {type: string, description: "all of this tenant; with id: only this tenant's"}
        kind: {type: string, minLength: 1, description: "all of this kind; with key: only that tenant's. Not with id or seq"}
        max: {type: integer, format: int64, minimum: 0, description: "without id and seq: cancel at most so many in this call"}
        until: {type: integer, format: int64, description: an earlier answer's until}
    Cancelled:
      type: object
      required: [waiting, running]
      properties:
        waiting: {type: integer, format: int64, description: "removed, delayed ones too"}
        running: {type: integer, format: int64, description: "taken from apps, which are told"}
        more: {type: boolean, description: "max has ended the call: repeat it"}
        until: {type: integer, format: int64, description: goes into the next call}
    WakeRequest:
      type: object
      description: "one of seq, id, key and all; id and key can be combined"
      properties:
        seq: {type: integer, format: int64, minimum: 1}
        id: {type: string, minLength: 1}
        key: {type: string, description: "all jobs of this tenant; with id: only this tenant's"}
        all: {type: boolean}
    RerunRequest:
      type: object
      properties:
        seq: {type: integer, format: int64}
        id: {type: string, description: "instead of seq: the newest ended job with this id"}
        key: {type: string, description: "the tenant of id; needed if several tenants have that id"}
        token: {$ref: "#/components/schemas/RerunToken"}
        resume: {type: boolean, description: "an earlier request with the token may have stored the copy, so search for it. That also works after dedup_window"}
    RerunToken: {type: string, pattern: "^[A-Za-z0-9_-]{1,64}$", description: "chosen by the caller. Within dedup_window, a job gets one copy for each token"}
    Rerun:
      type: object
      required: [queue, of, seq]
      properties:
        queue: {type: string}
        of: {type: integer, format: int64, description: the done job}
        seq: {type: integer, format: int64, description: its copy}
        duplicate: {type: boolean, description: an earlier request with the token has stored the copy}
    RerunSelection:
      type: object
      properties:
        contains: {$ref: "#/components/schemas/SearchText"}
        resume: {$ref: "#/components/schemas/RerunToken"}
    RerunPlan:
      type: object
      required: [seqs, skipped]
      properties:
        seqs: {type: array, items: {type: integer, format: int64}, description: the oldest first}
        skipped: {type: array, items: {$ref: "#/components/schemas/SkippedRerun"}}
        until: {type: string, format: date-time, description: "when the last selected job ended. Pass it as until to resume the run"}
        unsearched: {type: integer, format: int64, description: "the jobs that a search has passed over, because it could not read their payload"}
    SkippedRerun:
      type: object
      required: [seq, reason, message]
      properties:
        seq: {type: integer, format: int64}
        reason: {enum: [copied, same_job, in_chain, refused], description: "the resumed run has copied it; a later rerun or retry is selected too; another task's chain runs it; it cannot run again"}
        message: {type: string}
    RerunBatch:
      type: object
      required: [seqs, token]
      properties:
        seqs: {type: array, minItems: 1, maxItems: 100, items: {type: integer, format: int64}}
        token: {$ref: "#/components/schemas/RerunToken"}
    Reruns:
      type: object
      required: [jobs, failed]
      properties:
        jobs: {type: array, items: {$ref: "#/components/schemas/Rerun"}}
        failed: {type: array, items: {$ref: "#/components/schemas/FailedRerun"}}
    FailedRerun:
      type: object
      required: [seq, error]
      properties:
        seq: {type: integer, format: int64}
        error: {$ref: "#/components/schemas/Error"}
    Woken:
      type: object
      required: [woken]
      properties:
        woken: {type: integer, format: int64}
        note: {type: string, description: "why selected jobs were not woken, and what to use instead"}
    Culprit:
      type: object
      description: the one kind that explains most of the recent failures or worker time
      required: [kind, says]
      properties:
        kind: {type: string}
        says: {type: string, description: the finding in one sentence}
        one_tenant: {type: boolean, description: "the queue's only noisy tenant explains that worker time as well"}
    KindStat:
      type: object
      description: "The counters begin when the leader takes over. failure_rate, mean_seconds and share have a half-life of 30 seconds"
      required: [kind, running, started, ended, failed, worker_seconds, failure_rate, mean_seconds, share]
      properties:
        kind: {type: string, description: "after 200 kinds, the rest share the name (other)"}
        paused: {type: boolean}
        running: {type: integer, format: int64, description: without the jobs that an earlier leader has started}
        started: {type: integer, format: int64}
        ended: {type: integer, format: int64}
        failed: {type: integer, format: int64}
        worker_seconds: {type: number}
        failure_rate: {type: number, description: from 0 to 1}
        mean_seconds: {type: number, description: the mean duration of an attempt}
        share: {type: number, description: "its part of the queue's worker time, from 0 to 1"}
    DashboardLink:
      type: object
      required: [url]
      properties:
        url: {type: string, description: "good once, for 5 minutes"}
    QueueControls:
      type: object
      properties:
        paused: {$ref: "#/components/schemas/Said"}
        paused_keys: {type: array, items: {$ref: "#/components/schemas/PausedKey"}}
        weights: {type: array, items: {$ref: "#/components/schemas/SetWeight"}}
        paused_kinds: {type: array, items: {$ref: "#/components/schemas/PausedKind"}}
        paused_schedules: {type: array, items: {$ref: "#/components/schemas/PausedSchedule"}}
    PausedSchedule:
      type: object
      required: [name, key, from]
      properties:
        name: {type: string}
        key: {type: string}
        from: {enum: [api, config], description: where the schedule was defined when it was paused}
        agent: {type: string}
        at: {type: string, format: date-time}
        by: {type: string, description: the user who set it}
        reason: {type: string}
    PausedKind:
      type: object
      required: [kind]
      properties:
        kind: {type: string}
        agent: {type: string}
        at: {type: string, format: date-time}
        by: {type: string, description: the user who set it}
        reason: {type: string, description: only a pause has one}
    PausedKey:
      type: object
      required: [key]
      properties:
        key: {type: string}
        agent: {type: string}
        at: {type: string, format: date-time}
        by: {type: string, description: the user who set it}
        reason: {type: string, description: only a pause has one}
    SetWeight:
      type: object
      required: [key, weight]
      properties:
        key: {type: string}
        weight: {type: number}
        agent: {type: string}
        at: {type: string, format: date-time}
        by: {type: string, description: the user who set it}
        reason: {type: string, description: only a pause has one}

    # Dead letters and delayed messages
    DeadLetter:
      type: object
      required: [queue, seq, priority, key, reason, attempts, last_error, enqueued_at, died_at, headers, size]
      properties:
        queue: {type: string}
        seq: {type: integer, format: int64, description: that the message had in its queue; the dead letter's name}
        priority: {type: integer, format: int64, description: the level that it was served at}
        unprioritised: {type: boolean, description: it was published without a priority}
        key: {type: string}
        reason: {enum: [max_attempts, rejected, evicted, revived]}
        attempts: {type: integer, format: int64}
        last_error: {type: string}
        enqueued_at: {type: string, format: date-time}
        died_at: {type: string, format: date-time}
        agent: {type: string, description: that moved it}
        steps_note: {type: string, description: "says that the job has lost its steps; not in lists"}
        id: {type: string}
        kind: {$ref: "#/components/schemas/Kind"}
        lock: {$ref: "#/components/schemas/Lock"}
        lock_limit: {$ref: "#/components/schemas/LockLimit"}
        weight: {type: number}
        content_type: {type: string}
        headers: {$ref: "#/components/schemas/Headers"}
        size: {type: integer, format: int64, description: of the payload}
        data: {type: string, description: not in lists}
        data_base64: {$ref: "#/components/schemas/Base64"}
    DeadList:
      type: object
      required: [dead, total]
      properties:
        dead: {type: array, items: {$ref: "#/components/schemas/DeadLetter"}}
        total: {type: integer, format: int64, description: "of the queue, whatever the filters"}
        unsearched: {type: integer, format: int64, description: "the jobs that a search has passed over, because it could not read their payload"}
        next: {type: string, description: absent on the last page}
    DeadRetry:
      type: object
      description: one of seqs, id and all
      additionalProperties: false
      properties:
        seqs: {type: array, minItems: 1, maxItems: 1000, items: {type: integer, format: int64, minimum: 1}}
        id: {type: string, description: "without key, in every tenant"}
        all: {type: boolean}
        priority: {$ref: "#/components/schemas/Level"}
        restart: {type: boolean, description: "start the new jobs without their stored steps"}
        key: {type: string, description: "with id or all: of this tenant"}
        reason: {enum: [max_attempts, rejected, evicted, revived], description: "with id or all: with this reason"}
        kind: {type: string, description: "with id or all: of this kind"}
        max: {type: integer, format: int64, minimum: 0, description: "with id or all: try so many"}
        from: {type: integer, format: int64, description: an earlier answer's next}
        failed_until: {type: string, format: date-time, description: an earlier answer's failed_until}
        since: {type: string, minLength: 1, description: "with id or all: died at this time or later; a duration such as 2h counts back from now"}
        until: {description: "with id or all. A string: died at this time or earlier, written like since. A number: an earlier answer's until, which keeps within that time"}
        error: {type: string, minLength: 1, description: "with id or all: the last error contains this text"}
        group: {type: string, pattern: "^[0-9a-f]{16}$", description: "with id or all: in this group of the summary"}
        contains: {$ref: "#/components/schemas/SearchText"}
    DeadRetried:
      type: object
      required: [retried, failed]
      properties:
        retried: {type: integer, format: int64}
        failed: {type: array, items: {$ref: "#/components/schemas/DeadFailed"}}
        jobs: {type: array, description: "the new jobs, unless the call was for all", items: {$ref: "#/components/schemas/RetriedJob"}}
        next: {type: integer, format: int64, description: goes into the next call as from}
        until: {type: integer, format: int64, description: goes into the next call}
        failed_until: {type: string, format: date-time, description: "goes into the next call, so that it also retries the failed jobs that were waiting for room"}
    RetriedJob:
      type: object
      required: [dead, seq]
      properties:
        dead: {type: integer, format: int64, description: the dead letter's sequence}
        seq: {type: integer, format: int64}
    DeadFailed:
      type: object
      required: [seq, error]
      properties:
        seq: {type: integer, format: int64}
        error: {$ref: "#/components/schemas/Error"}
    DeadPurged:
      type: object
      required: [purged]
      properties:
        purged: {type: integer, format: int64}
        next: {type: string, description: "the after of the next call, if max ended this one"}
    DeadSummary:
      type: object
      required: [groups, groups_total, matched]
      properties:
        groups: {type: array, items: {$ref: "#/components/schemas/DeadGroup"}}
        groups_total: {type: integer, format: int64, description: with those that max left out}
        matched: {type: integer, format: int64, description: "the dead letters in all groups, listed or not"}
        unsearched: {type: integer, format: int64, description: "the jobs that a search has passed over, because it could not read their payload"}
    DeadGroup:
      type: object
      required: [id, kind, error, count, tenants, keys, first_at, last_at]
      properties:
        id: {type: string, description: selects exactly this group as the filter group}
        kind: {type: string, description: empty for jobs without a kind}
        error: {type: string, description: "the first line of the last error of one of them, cut after 512 bytes"}
        pattern: {type: string, description: "that line with <*> in place of numbers and ids; absent if all have the same line"}
        count: {type: integer, format: int64}
        tenants: {type: integer, format: int64}
        keys: {type: array, items: {type: string}, description: up to three of those tenants}
        first_at: {type: string, format: date-time}
        last_at: {type: string, format: date-time}
    Delayed:
      type: object
      required: [handle, at, priority, key, bytes, published_at]
      properties:
        handle: {type: string}
        at: {type: string, format: date-time, description: when it enters its queue}
        due: {type: boolean, description: "that time has come: it waits for room"}
        retry: {type: boolean, description: "a framework's retry"}
        priority: {type: integer, format: int64}
        key: {type: string}
        id: {type: string}
        kind: {$ref: "#/components/schemas/Kind"}
        lock: {$ref: "#/components/schemas/Lock"}
        lock_limit: {$ref: "#/components/schemas/LockLimit"}
        bytes: {type: integer, format: int64, description: of the payload as it is stored}
        published_at: {type: string, format: date-time}
        expires_at: {type: string, format: date-time}
    DelayedList:
      type: object
      required: [delayed, total]
      properties:
        delayed: {type: array, items: {$ref: "#/components/schemas/Delayed"}}
        total: {type: integer, format: int64}
