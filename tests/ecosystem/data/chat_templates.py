"""Chat templates after the designs of current models. « and » enclose what belongs in the loss, and are not part of a template."""

import dataclasses

SPECIAL_TOKENS = [
    "<s>",
    "</s>",
    "<|open|>",
    "<|close|>",
    "<|done|>",
    "<|invoke|>",
    "<|lane|>",
    "<|body|>",
    "[ASK]",
    "[/ASK]",
    "[CALLS]",
    "[RESULT]",
]
SPECIAL_TOKENS += [
    "<|user|>",
    "<|assistant|>",
    "<|system|>",
    "<|tool|>",
    "<think>",
    "</think>",
    "<call>",
    "</call>",
]

TOOLS = "{% if tools %}<|open|>tools {{ tools | tojson }}<|close|>{% endif %}"
CALLS = "{% for call in m.tool_calls %}<call>{{ call.function.name }} {{ call.function.arguments | tojson }}</call>{% endfor %}"
LAST_USER = "{% set ns = namespace(user=0) %}{% for m in messages %}{% if m.role == 'user' %}{% set ns.user = loop.index0 %}{% endif %}{% endfor %}"
# These give `reasoning` and `answer`, also if the content has the reasoning.
SPLIT = (
    "{% set reasoning = m.reasoning_content or (m.content.split('</think>')[0].split('<think>')[-1].strip() if '</think>' in m.content else '') %}"
    "{% set answer = m.content.split('</think>')[-1].lstrip() %}"
)
OTHERS = "<|open|>{{ m.role + '\\n' + m.content }}<|close|>{{ '\\n' }}"
HEADER = "<|open|>assistant{{ '\\n' }}"


def loop(assistant, others, prompt, before="", after=""):
    return (
        f"{before}{TOOLS}{{% for m in messages %}}{{% if m.role == 'assistant' %}}{assistant}{{% else %}}{others}{{% endif %}}{{% endfor %}}"
        f"{{% if add_generation_prompt %}}{prompt}{{% else %}}{after}{{% endif %}}"
    )


@dataclasses.dataclass
class Design:
    marked: str
    options: dict = dataclasses.field(default_factory=dict)
    reference: str = ""  # The template of the right rows, if the model's own cannot give them.
    has_reasoning: bool = False

    @property
    def source(self):
        return self.marked.replace("«", "").replace("»", "")


def unclosed(ending):
    """As in GLM, the model stops with the token that begins the next turn."""
    shown = "{{ reasoning if loop.index0 > ns.user }}"
    others = "{{ '<|' + m.role + '|>' }}{% if not loop.first and loop.previtem.role == 'assistant' %}»{% endif %}{{ '\\n' + m.content }}"
    return loop(
        f"{SPLIT}<|assistant|>«{{{{ '\\n' }}}}<think>{shown}</think>{{{{ answer.strip() }}}}{CALLS}",
        others,
        "<|assistant|>",
        LAST_USER,
        ending,
    )


def moving_system_prompt(condition):
    """As in Mistral Nemo, the system prompt is part of the last question."""
    system = f"{{% if messages[0].role == 'system' and {condition} %}}{{{{ messages[0].content }}}} -- {{% endif %}}"
    others = f"{{% if m.role == 'user' %}}[ASK]{system}{{{{ m.content }}}}[/ASK]{{% elif m.role == 'tool' %}}[RESULT]{{{{ m.content }}}}[/ASK]{{% endif %}}"
    return loop(
        f"«{{{{ m.content }}}}{{% if m.tool_calls %}}[CALLS]{{% endif %}}{CALLS}</s>»",
        others,
        "",
        LAST_USER + "<s>",
    )


PLAIN = loop(f"{HEADER}«{{{{ m.content }}}}{CALLS}<|close|>{{{{ '\\n' }}}}»", OTHERS, HEADER)
CLOSING = f"{{{{ answer }}}}{CALLS}<|close|>{{{{ '\\n' }}}}»"
DESIGNS = {
    "Qwen 2.5": Design(PLAIN),
    "Qwen 3": Design(
        loop(
            f"{SPLIT}{HEADER}«{{% if loop.index0 > ns.user and (loop.last or reasoning) %}}<think>{{{{ reasoning }}}}</think>{{% endif %}}{CLOSING}",
            OTHERS,
            HEADER,
            LAST_USER,
        ),
        has_reasoning=True,
    ),
    "Qwen 3 without thinking": Design(
        loop(
            f"{{% set answer = m.content %}}{HEADER}{{% if loop.last %}}<think></think>{{% endif %}}«{CLOSING}",
            OTHERS,
            HEADER + "{% if enable_thinking is false %}<think></think>{% endif %}",
        ),
        {"enable_thinking": False},
    ),
    "Qwen 3.5": Design(
        loop(
            f"{SPLIT}{HEADER}{{% if loop.index0 > ns.user %}}<think>{{{{ '\\n' }}}}«{{{{ reasoning }}}}</think>{{% else %}}«{{% endif %}}{CLOSING}",
            OTHERS,
            HEADER + "<think>{{ '\\n' }}",
            LAST_USER,
        ),
        has_reasoning=True,
    ),
    "gpt-oss": Design(
        loop(
            "{% set is_last = loop.last and not add_generation_prompt %}<|open|>assistant«"
            "{% if is_last and m.reasoning_content %}<|lane|>analysis<|body|>{{ m.reasoning_content }}<|close|><|open|>assistant{% endif %}"
            "{% if m.tool_calls %}{% for call in m.tool_calls %} to={{ call.function.name }}<|body|>{{ call.function.arguments | tojson }}{% endfor %}<|invoke|>"
            "{% else %}<|lane|>final<|body|>{{ m.content }}{{ '<|done|>' if is_last else '<|close|>' }}{% endif %}»",
            "{% if m.role == 'tool' %}<|open|>{{ loop.previtem.tool_calls[0].function.name }}<|body|>{{ m.content | tojson }}"
            "{% else %}<|open|>{{ m.role }}<|body|>{{ m.content }}{% endif %}<|close|>",
            "<|open|>assistant",
        ),
        has_reasoning=True,
    ),
    "DeepSeek": Design(
        loop(
            f"<|assistant|>«{{{{ m.content.split('</think>')[-1] }}}}{CALLS.replace(' | tojson', ' + []|join')}</s>»",
            "{% if m.role != 'system' %}{{ '<|' + m.role + '|>' }}{% endif %}{{ m.content }}",
            "<|assistant|><think>{{ '\\n' }}",
            "<s>",
        ),
        reference=loop(
            f"{SPLIT}<|assistant|>{{% if loop.last and not add_generation_prompt %}}<think>{{{{ '\\n' }}}}«"
            "{{ m.content.removeprefix('<think>\\n') if '</think>' in m.content else reasoning + '\\n</think>\\n\\n' + answer }}"
            f"{{% else %}}{{{{ m.content.split('</think>')[-1] }}}}{{% endif %}}{CALLS}</s>»",
            "{% if m.role != 'system' %}{{ '<|' + m.role + '|>' }}{% endif %}{{ m.content }}",
            "<|assistant|><think>{{ '\\n' }}",
            "<s>",
        ),
        has_reasoning=True,
    ),
    "Command R7B": Design(
        loop(
            f"<|open|><|assistant|>«{{% if m.tool_calls %}}{CALLS}{{% else %}}<|body|>{{{{ m.content }}}}<|done|>{{% endif %}}<|close|>»",
            "<|open|>{{ '<|' + m.role + '|>' + m.content }}<|close|>",
            "<|open|><|assistant|>",
            after="<|open|><|assistant|>",
        )
    ),
    "GLM": Design(
        unclosed(""),
        reference=unclosed("{{ '<|tool|>' if messages[-1].tool_calls else '<|user|>' }}»"),
        has_reasoning=True,
    ),
    "Mistral Nemo": Design(
        moving_system_prompt("loop.index0 == ns.user and messages[-1].role != 'assistant'"),
        reference=moving_system_prompt("loop.index0 == ns.user"),
    ),
    "Llama 3": Design(
        loop(
            f"<|open|>assistant<|body|>{{{{ '\\n\\n' }}}}«{{{{ m.content | trim }}}}{CALLS}<|close|>»",
            "<|open|>{{ m.role }}<|body|>{{ '\\n\\n' + m.content | trim }}<|close|>",
            "<|open|>assistant<|body|>{{ '\\n\\n' }}",
            "<s><|open|>Year: {{ strftime_now('%C') }}<|close|>",
        )
    ),
    "Llama 2": Design(
        loop(f"« {{{{ m.content.strip() }}}}{CALLS} </s>»", "<s>[ASK] {{ m.content.strip() }} [/ASK]", "")
    ),
    "Gemma": Design(
        loop(
            f"<|open|>model{{{{ '\\n' }}}}«{{{{ m.content | trim }}}}{CALLS}<|close|>{{{{ '\\n' }}}}»",
            "{% if m.role != 'system' %}<|open|>user{{ '\\n' }}{% if loop.index0 == 1 and messages[0].role == 'system' %}{{ messages[0].content + '\\n\\n' }}{% endif %}"
            "{{ m.content | trim }}<|close|>{{ '\\n' }}{% endif %}",
            "<|open|>model{{ '\\n' }}",
            "<s>",
        )
    ),
    "Phi 3": Design(
        loop(
            f"<|assistant|>{{{{ '\\n' }}}}«{{{{ m.content }}}}{CALLS}<|close|>{{{{ '\\n' }}}}{{% if loop.last and not add_generation_prompt %}}</s>{{% endif %}}»",
            "{{ '<|' + m.role + '|>\\n' + m.content }}<|close|>{{ '\\n' }}",
            "<|assistant|>{{ '\\n' }}",
        )
    ),
    "Falcon": Design(
        loop(
            f"Falcon:« {{{{ m.content.replace('\\n', ' ') }}}}{CALLS}</s>»",
            "{{ m.role | capitalize }}: {{ m.content.replace('\\n', ' ') + '\\n' }}",
            "Falcon:",
        ),
    ),
    "tags without the stop token": Design(
        loop(
            f"{HEADER}«{{% generation %}}{{{{ m.content }}}}{CALLS}{{% endgeneration %}}<|close|>{{{{ '\\n' }}}}»",
            OTHERS,
            HEADER,
        ),
    ),
}
