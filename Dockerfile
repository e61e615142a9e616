# The image of `evaluation`: for macOS and Windows, and for the pods of the Kubernetes driver. README.md has its command line.
#
#     docker build --tag veil-evaluation .
ARG RUST=rust:1.100
ARG DOCKER=docker:cli

FROM $RUST AS build
ARG VEIL_COMMIT VEIL_REPOSITORY
WORKDIR /source
COPY . .
RUN cargo build --release --locked -p evaluation && cp target/*/release/evaluation /veil

# It has Compose and Buildx. Python is for the clients of the examples.
FROM $DOCKER
RUN apk add --no-cache python3
COPY --from=build /veil /veil
# Results then belong to the owner of the working directory.
ENV VEIL_IMAGE=1
ENTRYPOINT ["/veil"]
CMD ["--help"]
