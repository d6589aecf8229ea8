# The pgTAP suite on PostgreSQL in containers: make test-docker, or PG=16 make test-docker.
services:
  db:
    image: alkstore-tests:${PG_MAJOR:-18}
    build:
      context: .
      args:
        PG_MAJOR: ${PG_MAJOR:-18}
    environment:
      POSTGRES_HOST_AUTH_METHOD: trust
    healthcheck:
      # By TCP: while the image sets the server up, that one listens on its socket alone.
      test: ["CMD", "pg_isready", "--quiet", "--host=127.0.0.1", "--username=postgres"]
      interval: 1s
      timeout: 5s
      retries: 60

  tests:
    image: alkstore-tests:${PG_MAJOR:-18}
    depends_on:
      db:
        condition: service_healthy
    working_dir: /alkstore
    volumes:
      - ../../..:/alkstore:ro
    environment:
      ALKSTORE_TEST_PG_URL: postgresql://postgres@db/postgres
      ALKSTORE_TEST_ANY_LINTER: ${ALKSTORE_TEST_ANY_LINTER:-}
      PYTHONDONTWRITEBYTECODE: "1"
    command: ["python3", "-m", "tests.harness.pgtap"]
