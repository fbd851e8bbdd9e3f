# The development image. make release builds the production image, without Docker.
FROM golang:1.27-alpine AS build
ENV CGO_ENABLED=0 GOTOOLCHAIN=auto
RUN apk add --no-cache git
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN deploy/release/build -buildvcs=false -o /out/fairlead ./cmd/fairlead

FROM alpine:3
# New volumes take their owner from these folders.
RUN mkdir -p /run/fairlead /var/lib/fairlead && chown 65532:65532 /run/fairlead /var/lib/fairlead
COPY --from=build /out/fairlead /usr/local/bin/fairlead
USER 65532:65532
ENTRYPOINT ["fairlead"]
