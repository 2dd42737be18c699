# An S3 server for the content store and for backups, with the bucket "kiosc". Run it on a machine that is neither a
# manager nor a Docker host; see docs/backups.md#content-store. Put its certificate in s3.crt and s3.key beside this file, then:
#
#   S3_SECRET_KEY=... docker compose -f compose.s3.yaml up -d
#
# Manager settings:
#
#   KIOSC_STORE=s3://kiosc/store
#   AWS_ENDPOINT_URL=https://s3.example.org:7070
#   AWS_ACCESS_KEY_ID=kiosc
#   AWS_SECRET_ACCESS_KEY=...
services:
  s3:
    image: ${S3_IMAGE:-versity/versitygw:v1.8.0}
    command: [--port, ":7070", --cert, /tls/s3.crt, --key, /tls/s3.key, --quiet, posix, --sidecar, /metadata, /buckets]
    environment:
      ROOT_ACCESS_KEY_ID: kiosc
      ROOT_SECRET_ACCESS_KEY: ${S3_SECRET_KEY:?set S3_SECRET_KEY to a long random secret}
    ports:
      - "${S3_LISTEN:-7070}:7070"
    volumes:
      # Each object is a plain file in this volume.
      - bucket:/buckets/kiosc
      - metadata:/metadata
      - ${KIOSC_ETC:-.}/s3.crt:/tls/s3.crt:ro
      - ${KIOSC_ETC:-.}/s3.key:/tls/s3.key:ro
    security_opt: ["no-new-privileges:true"]
    logging:
      driver: json-file
      options: {max-size: 10m, max-file: "5"}
    restart: unless-stopped
volumes:
  bucket:
  metadata:
