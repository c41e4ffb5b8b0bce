# The image for the head and the nodes. The `context` script creates the build context and fills in the Debian release
# that Troupe was built on.
FROM debian:@RELEASE@-slim
COPY packages /tmp/packages
RUN apt-get update && xargs apt-get install -y --no-install-recommends </tmp/packages && rm -r /var/lib/apt/lists/* /tmp/packages
COPY install/ /usr/local/
RUN useradd --uid 1000 --create-home troupe
USER 1000
WORKDIR /home/troupe
CMD ["troupe", "--help"]
