services:
  web:
    build: ./web
    deploy:
      replicas: 2
    labels:
      steppe.https: ${HOST:?give the shop a name}:8000
    environment:
      DATABASE_PASSWORD: ${DATABASE_PASSWORD}
    depends_on:
      migrate:
        condition: service_completed_successfully
      cache:
        condition: service_started

  migrate:
    image: postgres:17
    command: psql -h db -U postgres -v ON_ERROR_STOP=1 -v owner=${OWNER} -f /migrate.sql
    environment:
      PGPASSWORD: ${DATABASE_PASSWORD}
    volumes:
      - ./migrate.sql:/migrate.sql:ro
    depends_on:
      db:
        condition: service_healthy

  db:
    image: postgres:17
    command: postgres -c hba_file=/etc/hba.conf
    environment:
      POSTGRES_PASSWORD: ${DATABASE_PASSWORD}
    healthcheck:
      test: pg_isready -h localhost
      interval: 2s
    configs:
      - source: hba
        target: /etc/hba.conf
    volumes:
      - data:/var/lib/postgresql/data

  cache:
    image: redis:7
    volumes:
      - ./cache:/data

volumes:
  data:

configs:
  hba:
    content: |
      local all all trust
      host all all all password
