#include "core/s3/client.h"

#include <fmt/core.h>

#include <ctime>

#include "core/blobs/hash.h"
#include "core/s3/credential_cache.h"
#include "core/s3/credential_fetch.h"
#include "core/s3/environment.h"
#include "core/s3/response.h"
#include "core/s3/signature.h"

namespace troupe::s3 {
namespace {

constexpr std::size_t kMaxResponseBytes = std::size_t{6} << 30;

// The cache is never destroyed, because a thread may still be saving while the process exits.
CredentialCache& process_credentials() {
  static auto* cache = new CredentialCache(fetch_credentials, [] { return std::time(nullptr); });
  return *cache;
}

}  // namespace

Result<std::shared_ptr<Client>> Client::connect(const std::string& address) {
  auto profile = load_profile(process_variable);
  if (!profile) return profile.error();
  auto parsed = parse_address(address, process_variable, *profile);
  if (!parsed) return parsed.error();
  auto source = choose_credential_source(process_variable, *profile);
  if (!source) return source.error();
  auto retries = find_retry_policy(process_variable, *profile);
  if (!retries) return retries.error();
  auto transfer = Transfer::create();
  if (!transfer) return transfer.error();
  return std::shared_ptr<Client>(new Client(*parsed, std::move(*source), *retries, std::move(*transfer)));
}

Client::Client(const Address& address, CredentialSource source, RetryPolicy retries,
               std::unique_ptr<Transfer> transfer)
    : address_(address), retries_(retries), target_(address), source_(std::move(source)) {
  idle_.push_back(std::move(transfer));
}

Result<Answer> Client::ask(const Request& request) {
  std::string hash = request.hash.empty() ? hash_of(request.body) : request.hash;
  std::unique_lock locked(mutex_);
  auto credentials = process_credentials().get(source_);
  bool has_redirected = false;
  bool has_renewed = false;
  bool is_repeated = false;
  while (credentials) {  // Runs at most three times.
    Address target = target_;
    locked.unlock();
    auto answer = send(request, hash, *credentials, target);
    locked.lock();
    if (!answer) return answer;
    is_repeated = is_repeated || answer->is_repeated;
    answer->is_repeated = is_repeated;
    Outcome outcome = classify(*answer);
    if (outcome == Outcome::accepted) return answer;
    std::string region = redirected_region(*answer, target.region);
    if (!region.empty() && !has_redirected) {
      has_redirected = true;
      set_region(target_, region);
      continue;
    }
    if (outcome != Outcome::stale_credentials || has_renewed) return refusal(*answer, *credentials);
    has_renewed = true;
    auto fresh = replace_credentials(*credentials);
    if (fresh && *fresh == *credentials) return refusal(*answer, *credentials);
    credentials = std::move(fresh);
  }
  return credentials.error();
}

Result<std::unique_ptr<Transfer>> Client::take_transfer() {
  std::lock_guard locked(mutex_);
  if (idle_.empty()) return Transfer::create();
  std::unique_ptr<Transfer> transfer = std::move(idle_.back());
  idle_.pop_back();
  return transfer;
}

Result<Answer> Client::send(const Request& request, const std::string& hash, const Credentials& credentials,
                            const Address& target) {
  auto transfer = take_transfer();
  if (!transfer) return transfer.error();
  HttpCall call;
  call.method = request.method;
  call.url = object_url(target, request.key);
  if (!request.fields.empty()) call.url += "?" + query(request.fields);
  call.body = request.body;
  call.max_response_bytes = kMaxResponseBytes;
  auto answer = with_retries(retries_, [&] {
    // Each attempt gets a new signature, because signatures expire.
    call.headers = signed_headers({call.method, call.url, hash, request.condition}, credentials,
                                  target.region, std::time(nullptr));
    return (*transfer)->perform(call);
  });
  std::lock_guard locked(mutex_);
  idle_.push_back(std::move(*transfer));
  if (answer) return answer;
  return Error(ErrorKind::unavailable, fmt::format("s3://{} at {} cannot be reached: {}", target.bucket,
                                                   target.endpoint, answer.error().message));
}

// Reads the files again, because a login tool may have written new keys to them.
Result<Credentials> Client::replace_credentials(const Credentials& rejected) {
  process_credentials().discard(rejected);
  auto profile = load_profile(process_variable);
  if (!profile) return profile.error();
  auto source = choose_credential_source(process_variable, *profile);
  if (!source) return source.error();
  source_ = std::move(*source);
  return process_credentials().get(source_);
}

Error Client::refusal(const Answer& answer, const Credentials& credentials) const {
  std::string where = fmt::format("s3://{} at {}", target_.bucket, target_.endpoint);
  std::string what = describe_response(answer, {credentials.secret, credentials.token});
  Outcome outcome = classify(answer);
  if (outcome == Outcome::transient || outcome == Outcome::throttled)
    return {ErrorKind::unavailable, fmt::format("{} returned {}", where, what)};
  std::string message = fmt::format("{} rejected the request with {}", where, what);
  std::string region = answer.bucket_region.empty() ? target_.region : answer.bucket_region;
  if (region != address_.region)
    message += fmt::format(" (the bucket is in the region {}, not {}; check AWS_REGION and the endpoint)",
                           region, address_.region);
  if (outcome != Outcome::stale_credentials && answer.status != 401 && answer.status != 403)
    return {ErrorKind::invalid_argument, message};
  return {ErrorKind::unauthenticated,
          fmt::format("{} (the credentials came from {})", message, source_.origin)};
}

}  // namespace troupe::s3
