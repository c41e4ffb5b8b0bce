// The gRPC server of a gateway. Each call in progress has a thread, which waits for the gateway's response.
#include <google/protobuf/util/json_util.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/security/tls_certificate_provider.h>
#include <grpcpp/security/tls_credentials_options.h>

#include <atomic>
#include <future>
#include <stdexcept>

#include "actors/serve/gateway/grpc_server.h"
#include "core/http/message.h"
#include "core/http/parser.h"
#include "inference.grpc.pb.h"
#include "tools/backends/grpc/translation.h"

namespace troupe::tools {
namespace {

using grpc::ServerContext;
using grpc::Status;

constexpr std::string_view kJsonSizeHeader = "inference-header-content-length";
constexpr auto kCancellationCheck = std::chrono::milliseconds(20);
constexpr int kMaxThreads = 4096;
constexpr unsigned kCertificateCheckSeconds = 1;

struct HttpResult {
  int status = 499;
  std::string body = R"({"error":"the call was cancelled"})";
  std::size_t json_size = 0;
};

// It may outlive its call, so it copies everything that it needs.
class GrpcExchange final : public serve::Exchange {
 public:
  GrpcExchange(const ServerContext& context, const char* method, std::string path, BinaryBody body)
      : method_(method), path_(std::move(path)), body_(std::move(body.bytes)) {
    body_.reserve(body_.size() + kHttpPadding);
    if (body.json_size > 0) headers_.emplace(kJsonSizeHeader, std::to_string(body.json_size));
    for (const char* name : {"authorization", "traceparent"}) {
      if (auto found = context.client_metadata().find(name); found != context.client_metadata().end())
        headers_.emplace(name, std::string(found->second.data(), found->second.size()));
    }
  }

  std::string_view method() const override { return method_; }
  std::string_view path() const override { return path_; }
  const std::string& body() const override { return body_; }
  bool is_unwanted() const override { return is_cancelled_; }
  std::string_view header(std::string_view name) const override {
    auto found = headers_.find(name);
    return found == headers_.end() ? std::string_view() : found->second;
  }

  void add_header(std::string_view name, std::string_view value) override {
    if (name == "Inference-Header-Content-Length") json_size_ = std::stoull(std::string(value));
  }
  void send(int status, std::string_view body, std::string_view /*type*/) override {
    result_.set_value({status, std::string(body), json_size_ > 0 ? json_size_ : body.size()});
  }

  // The gateway answers within the deployment's timeout.
  HttpResult wait(const ServerContext& context) {
    while (sent_.wait_for(kCancellationCheck) != std::future_status::ready) {
      is_cancelled_ = context.IsCancelled();
      if (is_cancelled_) return {};
    }
    return sent_.get();
  }

 private:
  const char* method_;
  std::string path_;
  std::string body_;
  std::map<std::string, std::string, std::less<>> headers_;
  std::size_t json_size_ = 0;
  std::promise<HttpResult> result_;
  std::future<HttpResult> sent_ = result_.get_future();
  std::atomic<bool> is_cancelled_{false};
};

Status to_message(const HttpResult& result, const std::string& json, google::protobuf::Message& to) {
  if (result.status != 200) return to_grpc_status(result.status, result.body);
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  auto parsed = google::protobuf::util::JsonStringToMessage(json, &to, options);
  return parsed.ok() ? Status::OK : Status(grpc::INTERNAL, parsed.ToString());
}

class InferenceService final : public inference::GRPCInferenceService::Service {
 public:
  explicit InferenceService(serve::OnExchange on_exchange) : on_exchange_(std::move(on_exchange)) {}

  Status ServerLive(ServerContext* context, const inference::Empty*, inference::Flag* response) override {
    return check(*context, "/v2/health/live", *response);
  }
  Status ServerReady(ServerContext* context, const inference::Empty*, inference::Flag* response) override {
    return check(*context, "/v2/health/ready", *response);
  }
  Status ModelReady(ServerContext* context, const inference::ModelName* model,
                    inference::Flag* response) override {
    return check(*context, model_path(model->name(), model->version()) + "/ready", *response);
  }

  Status ServerMetadata(ServerContext* context, const inference::Empty*,
                        inference::ServerDescription* response) override {
    return describe(*context, "/v2", *response);
  }
  Status ModelMetadata(ServerContext* context, const inference::ModelName* model,
                       inference::ModelDescription* response) override {
    return describe(*context, model_path(model->name(), model->version()), *response);
  }
  Status ModelConfig(ServerContext* context, const inference::ModelName* model,
                     inference::ConfigResponse* response) override {
    return describe(*context, model_path(model->name(), model->version()) + "/config",
                    *response->mutable_config());
  }
  Status ModelStatistics(ServerContext* context, const inference::ModelName* model,
                         inference::StatisticsResponse* response) override {
    std::string prefix = model->name().empty() ? "/v2/models" : model_path(model->name(), model->version());
    return describe(*context, prefix + "/stats", *response);
  }

  Status RepositoryIndex(ServerContext* context, const inference::IndexRequest* request,
                         inference::IndexResponse* response) override {
    HttpResult result =
        ask(*context, "POST", "/v2/repository/index", {request->ready() ? R"({"ready":true})" : "{}"});
    return to_message(result, R"({"models":)" + result.body + "}", *response);
  }
  Status RepositoryModelLoad(ServerContext* context, const inference::RepositoryModel* model,
                             inference::Empty*) override {
    return change_repository(*context, model->name(), "/load");
  }
  Status RepositoryModelUnload(ServerContext* context, const inference::RepositoryModel* model,
                               inference::Empty*) override {
    return change_repository(*context, model->name(), "/unload");
  }

  Status ModelInfer(ServerContext* context, const inference::InferRequest* request,
                    inference::InferResponse* response) override {
    try {
      HttpResult result =
          ask(*context, "POST", model_path(request->model_name(), request->model_version()) + "/infer",
              to_http(*request));
      if (result.status == 200) from_http(result.body, result.json_size, *response);
      return to_grpc_status(result.status, result.body);
    } catch (const std::invalid_argument& wrong) {
      return {grpc::INVALID_ARGUMENT, wrong.what()};
    } catch (const std::exception& failure) {
      return {grpc::INTERNAL, failure.what()};
    }
  }

  // The requests of one stream are answered one after another.
  Status ModelStreamInfer(
      ServerContext* context,
      grpc::ServerReaderWriter<inference::StreamResponse, inference::InferRequest>* stream) override {
    for (inference::InferRequest request; stream->Read(&request);) {
      inference::StreamResponse response;
      Status status = ModelInfer(context, &request, response.mutable_response());
      if (status.error_code() == grpc::UNAUTHENTICATED) return status;
      response.set_error(status.error_message());
      response.mutable_response()->set_id(request.id());
      if (!stream->Write(response)) break;
    }
    return Status::OK;
  }

 private:
  HttpResult ask(const ServerContext& context, const char* method, std::string path,
                 BinaryBody body = {}) const {
    auto exchange = std::make_shared<GrpcExchange>(context, method, std::move(path), std::move(body));
    on_exchange_(exchange);
    return exchange->wait(context);
  }

  Status check(const ServerContext& context, std::string path, inference::Flag& response) const {
    response.set_value(ask(context, "GET", std::move(path)).status == 200);
    return Status::OK;
  }

  Status describe(const ServerContext& context, std::string path, google::protobuf::Message& response) const {
    HttpResult result = ask(context, "GET", std::move(path));
    return to_message(result, result.body, response);
  }

  Status change_repository(const ServerContext& context, const std::string& model, const char* action) const {
    HttpResult result = ask(context, "POST", "/v2/repository/models/" + path_segment(model) + action);
    return to_grpc_status(result.status, result.body);
  }

  serve::OnExchange on_exchange_;
};

std::shared_ptr<grpc::ServerCredentials> credentials_of(const serve::GrpcOptions& options) {
  if (options.certificate.empty()) return grpc::InsecureServerCredentials();
  const std::string& key = options.certificate_key.empty() ? options.certificate : options.certificate_key;
  grpc::experimental::TlsServerCredentialsOptions tls(
      std::make_shared<grpc::experimental::FileWatcherCertificateProvider>(key, options.certificate,
                                                                           kCertificateCheckSeconds));
  tls.watch_identity_key_cert_pairs();
  return grpc::experimental::TlsServerCredentials(tls);
}

class Server final : public serve::GrpcServer {
 public:
  Server(const serve::GrpcOptions& options, const serve::OnExchange& on_exchange) : service_(on_exchange) {
    std::string host = options.host.find(':') == std::string::npos ? options.host : "[" + options.host + "]";
    grpc::ServerBuilder builder;
    builder.AddListeningPort(host + ":" + std::to_string(options.port), credentials_of(options));
    builder.AddChannelArgument(GRPC_ARG_ALLOW_REUSEPORT, 0);  // Two gateways must not share a port unnoticed.
    builder.SetMaxReceiveMessageSize(static_cast<int>(HttpLimits().body));
    builder.SetResourceQuota(grpc::ResourceQuota().SetMaxThreads(kMaxThreads));
    builder.RegisterService(&service_);
    server_ = builder.BuildAndStart();
  }

  bool is_listening() const { return server_ != nullptr; }
  void drain(std::chrono::milliseconds limit) override {
    server_->Shutdown(std::chrono::system_clock::now() + limit);
  }

 private:
  InferenceService service_;
  std::unique_ptr<grpc::Server> server_;
};

}  // namespace
}  // namespace troupe::tools

extern "C" [[gnu::visibility("default")]] troupe::serve::StartGrpc troupe_start_grpc_1;

troupe::serve::GrpcServer* troupe_start_grpc_1(const troupe::serve::GrpcOptions& options,
                                               const troupe::serve::OnExchange& on_exchange) {
  auto server = std::make_unique<troupe::tools::Server>(options, on_exchange);
  return server->is_listening() ? server.release() : nullptr;
}
