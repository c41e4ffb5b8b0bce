#include "core/s3/credentials.h"

#include <fmt/core.h>

#include <functional>
#include <nlohmann/json.hpp>

#include "core/s3/values.h"
#include "core/text/strings.h"

namespace troupe::s3 {
namespace {

// Returns "" if the document has no such field.
using FieldReader = std::function<std::string(const char* name)>;

Error bad_document(const std::string& origin, const std::string& what) {
  return {ErrorKind::unauthenticated, origin + " returned " + what};
}

Result<Credentials> read_fields(const FieldReader& field, const char* token_name, const std::string& origin) {
  for (const char* name : {"AccessKeyId", "SecretAccessKey"})
    if (field(name).empty())
      return bad_document(origin, fmt::format("no {}; it must be a nonempty string", name));
  for (const char* name : {"AccessKeyId", "SecretAccessKey", token_name})
    if (has_control_characters(field(name)))
      return bad_document(origin, fmt::format("control characters in {}; it must be one line of text", name));
  Credentials out{field("AccessKeyId"), field("SecretAccessKey"), field(token_name), std::nullopt};
  std::string expiration = field("Expiration");
  if (expiration.empty()) return out;
  out.expiration = parse_timestamp(expiration);
  if (out.expiration) return out;
  return bad_document(origin, fmt::format("the Expiration \"{}\"; it must be an ISO 8601 time such as "
                                          "2030-01-02T03:04:05Z",
                                          expiration.substr(0, 40)));
}

Result<Credentials> read_json(const std::string& json, bool is_process, const std::string& origin) {
  // Exceptions are off because the parser's messages quote the input.
  auto document = nlohmann::json::parse(json, nullptr, false);
  if (!document.is_object()) return bad_document(origin, "text that is not a JSON object");
  auto field = [&](const char* name) -> std::string {
    auto found = document.find(name);
    if (found == document.end()) return {};
    if (found->is_number()) return found->dump();
    return found->is_string() ? found->get<std::string>() : "";
  };
  if (is_process && field("Version") != "1")
    return bad_document(origin,
                        fmt::format("the Version \"{}\"; it must be 1", field("Version").substr(0, 10)));
  return read_fields(field, is_process ? "SessionToken" : "Token", origin);
}

}  // namespace

Result<Credentials> parse_process_credentials(const std::string& json, const std::string& origin) {
  return read_json(json, true, origin);
}

Result<Credentials> parse_role_credentials(const std::string& json, const std::string& origin) {
  return read_json(json, false, origin);
}

Result<Credentials> parse_sts_credentials(const std::string& xml, const std::string& origin) {
  auto field = [&](const char* name) { return std::string(text::trim(xml_text(xml, name))); };
  return read_fields(field, "SessionToken", origin);
}

}  // namespace troupe::s3
