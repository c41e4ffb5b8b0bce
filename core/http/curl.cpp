#include "core/http/curl.h"

#include <dlfcn.h>

#include <optional>

namespace troupe {
namespace {

std::optional<Curl> open_curl() {
  void* library = ::dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
  if (library == nullptr) return std::nullopt;
  auto find = [library]<class F>(F*& function, const char* name) {
    function = reinterpret_cast<F*>(::dlsym(library, name));
    return function != nullptr;
  };
  Curl curl;
  bool is_complete = find(curl.init, "curl_easy_init") && find(curl.set, "curl_easy_setopt") &&
                     find(curl.perform, "curl_easy_perform") && find(curl.info, "curl_easy_getinfo") &&
                     find(curl.reset, "curl_easy_reset") && find(curl.cleanup, "curl_easy_cleanup") &&
                     find(curl.describe, "curl_easy_strerror") && find(curl.append, "curl_slist_append") &&
                     find(curl.free, "curl_slist_free_all");
  return is_complete ? std::optional(curl) : std::nullopt;
}

std::size_t append_to_body(char* bytes, std::size_t, std::size_t size, void* to) {
  auto& body = *static_cast<Curl::Body*>(to);
  if (body.bytes.size() + size > body.max_bytes) return 0;
  body.bytes.append(bytes, size);
  return size;
}

}  // namespace

const Curl* Curl::load() {
  static const std::optional<Curl> curl = open_curl();
  return curl ? &*curl : nullptr;
}

void Curl::receive_into(CURL* handle, Body& body) const {
  set(handle, CURLOPT_WRITEFUNCTION, &append_to_body);
  set(handle, CURLOPT_WRITEDATA, &body);
}

}  // namespace troupe
