# The image of head and nodes. `context` makes the folder that it is built in, for the release that Troupe was built on.
FROM debian:@RELEASE@-slim
COPY packages /tmp/packages
RUN apt-get update && xargs apt-get install -y --no-install-recommends </tmp/packages && rm -r /var/lib/apt/lists/* /tmp/packages
COPY install/ /usr/local/
RUN useradd --uid 1000 --create-home troupe
USER 1000
WORKDIR /home/troupe
CMD ["troupe", "--help"]
