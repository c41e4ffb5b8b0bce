// The functions of libcurl. The library is loaded on first use, so that programs that use neither S3 nor
// Kubernetes do not load it and its twenty dependencies.
#pragma once

#include <curl/curl.h>

#include <cstddef>
#include <string>

namespace troupe {

struct Curl {
  // Returns the functions, which stay valid until the process exits, or null if libcurl is not installed.
  // Thread-safe.
  static const Curl* load();

  // Collects a response body. The transfer fails if the body exceeds `max_bytes`.
  struct Body {
    std::string& bytes;
    std::size_t max_bytes;
  };
  // Makes `handle` write its response to `body`, which must outlive the transfer.
  void receive_into(CURL* handle, Body& body) const;

  decltype(&curl_easy_init) init = nullptr;
  decltype(&curl_easy_setopt) set = nullptr;
  decltype(&curl_easy_perform) perform = nullptr;
  decltype(&curl_easy_getinfo) info = nullptr;
  decltype(&curl_easy_reset) reset = nullptr;
  decltype(&curl_easy_cleanup) cleanup = nullptr;
  decltype(&curl_easy_strerror) describe = nullptr;
  decltype(&curl_slist_append) append = nullptr;
  decltype(&curl_slist_free_all) free = nullptr;
};

}  // namespace troupe
