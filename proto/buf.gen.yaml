# The stubs of the SDKs for Python, TypeScript and Go. `make stubs` runs this, and quorate-codegen for Rust; Maven generates those
# for Java when it builds that SDK. Paths are relative to proto/.
version: v2
inputs:
  - directory: .
    paths: [quorate/v1]
plugins:
  - {protoc_builtin: python, protoc_path: [python, -m, grpc_tools.protoc], out: ../sdk-bindings/python/src}
  - {local: [python, tools/protoc-gen-grpc_python], out: ../sdk-bindings/python/src}
  - {local: protoc-gen-mypy, opt: [quiet], out: ../sdk-bindings/python/src}
  - {local: protoc-gen-mypy_grpc, opt: [quiet], out: ../sdk-bindings/python/src}
  - {local: tools/node_modules/.bin/protoc-gen-es, opt: [target=ts, import_extension=js], out: ../sdk-bindings/typescript/src/gen}
  - {local: [go, -C, tools, tool, protoc-gen-go], opt: [module=github.com/quorate/quorate/sdk-bindings/go], out: ../sdk-bindings/go}
  - {local: [go, -C, tools, tool, protoc-gen-go-grpc], opt: [module=github.com/quorate/quorate/sdk-bindings/go], out: ../sdk-bindings/go}
