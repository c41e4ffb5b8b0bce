#include "tools/client/users.h"

namespace troupe::tools {

void record_action(const std::optional<std::string>& head, const std::string& action,
                   const std::string& target) {
  HeadClient client(head);
  auto request = users_admin(client).recordActionRequest();
  request.setAction(action);
  request.setTarget(target);
  client.wait(request.send());
}

}  // namespace troupe::tools
