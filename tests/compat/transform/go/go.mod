module ottla.transform

go 1.27.0

require github.com/redpanda-data/redpanda/src/transform-sdk/go/transform v1.1.0
