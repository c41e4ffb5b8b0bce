#include "runtime/call/symbolizer.h"

#include <cxxabi.h>
#include <dwarf.h>
#include <elfutils/libdwfl.h>
#include <unistd.h>

#include <cstdlib>

namespace troupe {
namespace {

constexpr Dwfl_Callbacks kProcessCallbacks = {.find_elf = dwfl_linux_proc_find_elf,
                                              .find_debuginfo = dwfl_standard_find_debuginfo};

std::string text_or_empty(const char* text) { return text != nullptr ? text : ""; }

std::string demangled_symbol(const char* symbol) {
  if (symbol == nullptr) return "";
  if (!std::string_view(symbol).starts_with("_Z")) return symbol;
  std::unique_ptr<char, void (*)(void*)> text(abi::__cxa_demangle(symbol, nullptr, nullptr, nullptr),
                                              std::free);
  return text ? text.get() : symbol;
}

Dwarf_Die* find_unit(Dwfl_Module* module, Dwarf_Addr address, Dwarf_Addr& bias) {
  Dwarf_Die* unit = dwfl_module_addrdie(module, address, &bias);
  if (unit != nullptr && dwarf_haspc(unit, address - bias) > 0) return unit;
  // Clang writes no index of the units' addresses.
  unit = dwfl_module_nextcu(module, nullptr, &bias);
  while (unit != nullptr && dwarf_haspc(unit, address - bias) <= 0)
    unit = dwfl_module_nextcu(module, unit, &bias);
  return unit;
}

// Appends the functions below `parent` that contain the address, outermost first. The function of a lambda or
// of a local class can be nested in one that does not contain it, so all scopes are searched.
bool find_functions(Dwarf_Die* parent, Dwarf_Addr address, std::vector<Dwarf_Die>& functions) {
  Dwarf_Die child;
  for (int status = dwarf_child(parent, &child); status == 0; status = dwarf_siblingof(&child, &child)) {
    int tag = dwarf_tag(&child);
    bool is_match =
        (tag == DW_TAG_subprogram || tag == DW_TAG_inlined_subroutine) && dwarf_haspc(&child, address) > 0;
    if (is_match) functions.push_back(child);
    if (find_functions(&child, address, functions) || is_match) return true;
  }
  return false;
}

Dwarf_Word number_attribute(Dwarf_Die& entry, unsigned name) {
  Dwarf_Attribute attribute;
  Dwarf_Word value = 0;
  dwarf_formudata(dwarf_attr(&entry, name, &attribute), &value);
  return value;
}

SourceFrame caller_of_inlined(Dwarf_Die* unit, Dwarf_Die& inlined) {
  SourceFrame frame{.line = static_cast<int>(number_attribute(inlined, DW_AT_call_line))};
  Dwarf_Files* files = nullptr;
  if (dwarf_getsrcfiles(unit, &files, nullptr) == 0)
    frame.file =
        text_or_empty(dwarf_filesrc(files, number_attribute(inlined, DW_AT_call_file), nullptr, nullptr));
  return frame;
}

}  // namespace

Symbolizer::Symbolizer() : session_(dwfl_begin(&kProcessCallbacks), dwfl_end) {
  if (!session_) return;
  int status = dwfl_linux_proc_report(session_.get(), ::getpid());
  if (dwfl_report_end(session_.get(), nullptr, nullptr) != 0 || status != 0) session_.reset();
}

Symbol Symbolizer::find(const void* address) {
  auto absolute = reinterpret_cast<Dwarf_Addr>(address);
  Symbol symbol{.frames = {SourceFrame{}}};
  Dwfl_Module* module = session_ ? dwfl_addrmodule(session_.get(), absolute) : nullptr;
  if (module == nullptr) return symbol;
  symbol.object =
      text_or_empty(dwfl_module_info(module, nullptr, nullptr, nullptr, nullptr, nullptr, nullptr, nullptr));

  Dwarf_Addr bias = 0;
  if (Dwarf_Die* unit = find_unit(module, absolute, bias)) {
    if (Dwarf_Line* line = dwarf_getsrc_die(unit, absolute - bias)) {
      symbol.frames.back().file = text_or_empty(dwarf_linesrc(line, nullptr, nullptr));
      dwarf_lineno(line, &symbol.frames.back().line);
    }
    std::vector<Dwarf_Die> functions;
    find_functions(unit, absolute - bias, functions);
    for (auto function = functions.rbegin(); function != functions.rend(); ++function) {
      symbol.frames.back().function = text_or_empty(dwarf_diename(&*function));
      if (dwarf_tag(&*function) != DW_TAG_inlined_subroutine) break;
      symbol.frames.push_back(caller_of_inlined(unit, *function));
    }
  }
  // Unlike the debug information, the symbol table has the qualified name.
  if (const char* name = dwfl_module_addrname(module, absolute))
    symbol.frames.back().function = demangled_symbol(name);
  return symbol;
}

}  // namespace troupe
