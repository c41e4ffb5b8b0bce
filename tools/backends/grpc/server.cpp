// The gRPC server of a gateway. Each call in progress has a thread, which waits for the gateway's response.
#include <google/protobuf/util/json_util.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/security/tls_certificate_provider.h>
#include <grpcpp/security/tls_credentials_options.h>

#include <atomic>
#include <condition_variable>
#include <deque>
#include <future>
#include <list>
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
constexpr std::size_t kMaxUnreadBytes = std::size_t{1} << 20;
constexpr std::size_t kMaxRequestsOfStream = 256;  // Further requests of one stream wait in the client.
constexpr int kMaxThreads = 4096;
constexpr unsigned kCertificateCheckSeconds = 1;

struct HttpResult {
  int status = 499;
  std::string body = R"({"error":"the call was cancelled"})";
  std::size_t json_size = 0;
  bool is_part = false;  // One of the responses of a decoupled model.
};

// It may outlive its call, so it copies everything that it needs.
class GrpcExchange final : public serve::Exchange {
 public:
  GrpcExchange(const ServerContext& context, const char* method, std::string path, BinaryBody body,
               bool takes_parts)
      : method_(method), path_(std::move(path)), body_(std::move(body.bytes)), takes_parts_(takes_parts) {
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
    push({status, std::string(body), json_size_ > 0 ? json_size_ : body.size()});
  }

  bool begin_parts() override { return has_parts_ = takes_parts_; }
  bool has_parts() const { return has_parts_; }
  void send_part(std::string_view body, std::size_t json_size) override {
    push({200, std::string(body), json_size, true});
  }
  bool is_congested() const override { return unread_ > kMaxUnreadBytes; }

  // The gateway answers within the deployment's timeout.
  HttpResult wait(const ServerContext& context) {
    std::unique_lock lock(mutex_);
    do {
      is_cancelled_ = context.IsCancelled();
      if (is_cancelled_) return {};
    } while (!has_result_.wait_for(lock, kCancellationCheck, [this] { return !results_.empty(); }));
    HttpResult result = std::move(results_.front());
    results_.pop_front();
    unread_ -= result.body.size();
    return result;
  }

 private:
  void push(HttpResult result) {
    std::lock_guard lock(mutex_);
    unread_ += result.body.size();
    results_.push_back(std::move(result));
    has_result_.notify_one();
  }

  const char* method_;
  std::string path_;
  std::string body_;
  std::map<std::string, std::string, std::less<>> headers_;
  std::size_t json_size_ = 0;
  const bool takes_parts_;
  std::atomic<bool> has_parts_{false};
  std::mutex mutex_;
  std::condition_variable has_result_;
  std::deque<HttpResult> results_;
  std::atomic<std::size_t> unread_{0};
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

  // The requests of one stream are answered one after another, except that those to decoupled models overlap.
  Status ModelStreamInfer(
      ServerContext* context,
      grpc::ServerReaderWriter<inference::StreamResponse, inference::InferRequest>* stream) override {
    std::mutex writing;
    const Write write = [&](const inference::StreamResponse& response) {
      std::lock_guard lock(writing);
      stream->Write(response);  // If the client has left, the context is cancelled.
    };
    std::list<std::future<Status>> overlapping;
    for (inference::InferRequest request; stream->Read(&request);) {
      std::shared_ptr<GrpcExchange> exchange;
      try {
        exchange =
            start(*context, "POST", model_path(request.model_name(), request.model_version()) + "/infer",
                  to_http(request), true);
      } catch (const std::exception& failure) {
        write(response_to(request, failure.what()));
        continue;
      }
      auto relay = [=, &write] { return relay_responses(*context, request, *exchange, write); };
      if (exchange->has_parts())
        overlapping.push_back(std::async(std::launch::async, relay));
      else if (Status status = relay(); status.error_code() == grpc::UNAUTHENTICATED)
        return status;
      if (overlapping.size() >= kMaxRequestsOfStream) overlapping.front().wait();
      overlapping.remove_if(
          [](auto& one) { return one.wait_for(std::chrono::seconds(0)) == std::future_status::ready; });
    }
    return Status::OK;
  }

 private:
  using Write = std::function<void(const inference::StreamResponse&)>;

  static inference::StreamResponse response_to(const inference::InferRequest& request,
                                               const std::string& error) {
    inference::StreamResponse response;
    response.set_error(error);
    response.mutable_response()->set_id(request.id());
    response.mutable_response()->set_model_name(request.model_name());
    return response;
  }

  // As in Triton, the end of a decoupled model's responses is sent only to a client that asks for it.
  static Status relay_responses(const ServerContext& context, const inference::InferRequest& request,
                                GrpcExchange& exchange, const Write& write) {
    auto asked = request.parameters().find("triton_enable_empty_final_response");
    const bool wants_end = asked != request.parameters().end() && asked->second.boolean();
    for (;;) {
      HttpResult result = exchange.wait(context);
      Status status = to_grpc_status(result.status, result.body);
      if (status.error_code() == grpc::UNAUTHENTICATED) return status;
      inference::StreamResponse response = response_to(request, status.error_message());
      const bool is_only_end = status.ok() && exchange.has_parts() && !result.is_part;
      if (status.ok() && !is_only_end) from_http(result.body, result.json_size, *response.mutable_response());
      (*response.mutable_response()->mutable_parameters())["triton_final_response"].set_boolean(
          !result.is_part);
      if (!is_only_end || wants_end) write(response);
      if (!result.is_part) return status;
    }
  }

  std::shared_ptr<GrpcExchange> start(const ServerContext& context, const char* method, std::string path,
                                      BinaryBody body, bool takes_parts) const {
    auto exchange =
        std::make_shared<GrpcExchange>(context, method, std::move(path), std::move(body), takes_parts);
    on_exchange_(exchange);
    return exchange;
  }

  HttpResult ask(const ServerContext& context, const char* method, std::string path,
                 BinaryBody body = {}) const {
    return start(context, method, std::move(path), std::move(body), false)->wait(context);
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

extern "C" [[gnu::visibility("default")]] troupe::serve::StartGrpc troupe_start_grpc_2;

troupe::serve::GrpcServer* troupe_start_grpc_2(const troupe::serve::GrpcOptions& options,
                                               const troupe::serve::OnExchange& on_exchange) {
  auto server = std::make_unique<troupe::tools::Server>(options, on_exchange);
  return server->is_listening() ? server.release() : nullptr;
}
