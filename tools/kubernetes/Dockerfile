# The image for the head and the nodes. The `context` script creates its build context.
FROM python:3.14-slim-trixie
# The autoscaler and the S3 client use the system's libcurl and certificates.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates libcurl4t64 && rm -r /var/lib/apt/lists/*
COPY wheels /tmp/wheels
RUN pip install --no-cache-dir /tmp/wheels/*.whl && rm -r /tmp/wheels
RUN useradd --uid 1000 --create-home troupe
USER 1000
WORKDIR /home/troupe
CMD ["troupe", "--help"]
