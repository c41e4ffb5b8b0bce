// Must not compile: 5 would become five zeros.
#include <troupe/troupe.h>

int first(int number, const std::vector<int>& /*others*/) { return number; }

int main() { return troupe::submit<&first>(troupe::make_ready(1), 5).get(); }
