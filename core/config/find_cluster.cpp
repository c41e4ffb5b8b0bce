#include "core/config/find_cluster.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>
#include <sstream>

#include "core/config/cluster_file.h"
#include "core/config/home.h"
#include "core/os/process.h"

namespace troupe {
namespace {

constexpr const char* kStart =
    "start one with `troupe local` or `troupe head`, or run your program with `troupe run`";
constexpr const char* kNameHead = "with a user's token, set TROUPE_HEAD to the address of the head";

struct Named {
  std::string address, source;
};

Result<Named> named_cluster(const std::optional<std::string>& head) {
  if (head) return Named{*head, "--head"};
  if (std::string given = environment_value("TROUPE_HEAD"); !given.empty())
    return Named{given, "TROUPE_HEAD"};
  auto folder = home();
  if (!folder) return folder.error();
  auto file = read_cluster_file(*folder);
  if (!file && file.error().kind == ErrorKind::not_found) {
    if (has_user_token()) return Error(ErrorKind::unauthenticated, std::string("no cluster: ") + kNameHead);
    return Error(ErrorKind::not_found, std::string("no cluster: ") + kStart);
  }
  if (!file) return file.error();
  if (!file->head_may_run()) {
    return Error(ErrorKind::unavailable, fmt::format("no cluster: its head (process {}) has exited; {}",
                                                     file->head_pid, has_user_token() ? kNameHead : kStart));
  }
  return Named{file->address, *folder + "/cluster"};
}

// Who was given the address of a head means its cluster, also when the next head listens elsewhere.
void add_successor(std::vector<Address>& addresses) {
  auto folder = home();
  if (!folder) return;
  auto file = read_cluster_file(*folder);
  auto is_named = [&](const std::string& text) {
    return std::any_of(addresses.begin(), addresses.end(),
                       [&](const Address& one) { return one.text() == text; });
  };
  if (!file || is_named(file->address) || std::none_of(file->former.begin(), file->former.end(), is_named))
    return;
  if (auto now = parse_address(file->address)) addresses.push_back(std::move(*now));
}

}  // namespace

Result<Token> cluster_token(bool create) {
  if (std::string hex = environment_value("TROUPE_TOKEN"); !hex.empty()) {
    auto token = Token::parse(hex);
    if (!token) {
      return Error(ErrorKind::invalid_argument,
                   "TROUPE_TOKEN must be the 64 hexadecimal digits from the head's token file, or a token "
                   "from `troupe user add`");
    }
    return token;
  }
  auto folder = home();
  if (!folder) return folder.error();
  std::string path = *folder + "/token";
  auto token = create ? load_or_create_token(path) : load_token(path);
  if (!token && token.error().kind == ErrorKind::not_found) {
    return Error(ErrorKind::unauthenticated,
                 "no token: copy the file " + path +
                     " from the head's machine, or set TROUPE_TOKEN to its content; on a shared cluster, ask "
                     "an administrator for a token from `troupe user add`");
  }
  return token;
}

bool has_user_token() {
  auto token = cluster_token(false);
  return token && !token->claim().empty();
}

std::string ClusterLocation::text() const {
  std::string all;
  for (const Address& address : addresses) all += (all.empty() ? "" : ",") + address.text();
  return all;
}

Result<ClusterLocation> find_cluster(const std::optional<std::string>& head) {
  auto named = named_cluster(head);
  if (!named) return named.error();
  std::vector<Address> addresses;
  std::istringstream parts(named->address);
  for (std::string part; std::getline(parts, part, ',') || addresses.empty();) {
    auto address = parse_address(part);
    if (!address) {
      Error error = address.error();
      error.message = named->source + ": " + error.message;
      return error;
    }
    addresses.push_back(std::move(*address));
  }
  add_successor(addresses);
  auto token = cluster_token(false);
  if (!token) return token.error();
  return ClusterLocation{std::move(addresses), std::move(*token), std::move(named->source)};
}

}  // namespace troupe
