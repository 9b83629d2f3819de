"""The agent, on the OpenAI Agents SDK."""

from typing import Any, NoReturn

from agents import (
    Agent,
    FunctionTool,
    ItemHelpers,
    MaxTurnsExceeded,
    ModelResponse,
    OpenAIResponsesModel,
    RunConfig,
    Runner,
    RunState,
    ToolApprovalItem,
)
from agents.tool_context import ToolContext
from jobs import Fatal
from once import Work
from openai import AsyncOpenAI
from pydantic import BaseModel, FiniteFloat, ValidationError
from shop import MODEL, dollars, refund
from sluice_client import Run


class Proposal(BaseModel):
    invoice: str
    euros: FiniteFloat


class SharedModel(OpenAIResponsesModel):
    """The model of all agents, also of those that are used as tools.

    It publishes their text and usage, and makes the ID of each call unique in the job,
    because the SDK's approvals and our keys go by that ID.

    After one failure it fails for all, so that the job is retried. Otherwise an outer
    agent would hear that an inner one has failed, but not that it has paid.
    """

    def __init__(self, run: Run, call_ids: list[str]) -> None:
        super().__init__(MODEL, AsyncOpenAI())
        self.run = run
        self.call_ids = call_ids
        self.failure: Exception | None = None

    async def get_response(self, *args: Any, **options: Any) -> ModelResponse:
        if self.failure:
            raise self.failure
        try:
            response = await super().get_response(*args, **options)
        except Exception as error:
            self.failure = error
            raise
        read, written = response.usage.input_tokens, response.usage.output_tokens
        self.run.usage(
            model=MODEL,
            input_tokens=read,
            output_tokens=written,
            cost=dollars(read, written),
            currency="USD",
        )
        for item in response.output:
            if item.type == "function_call":
                while item.call_id in self.call_ids:
                    item.call_id += f"_{len(self.call_ids)}"
                self.call_ids.append(item.call_id)
            elif text := ItemHelpers.extract_last_text(item):
                async with self.run.reply() as reply:
                    await reply.write(text)
        return response

    def stream_response(self, *args: Any, **options: Any) -> NoReturn:
        self.failure = Fatal("a streamed response would bypass get_response")
        raise self.failure


async def advance(work: Work) -> str:
    job = work.job
    results: dict[str, str] = {}  # of the calls that are paid or denied, by their IDs

    async def report(context: ToolContext[Any], _arguments: str) -> str:
        return results[context.tool_call_id]

    schema = Proposal.model_json_schema()
    tool = FunctionTool("refund", "Refunds an invoice.", schema, report)
    tool.needs_approval = True
    agent = Agent(name="refunds", tools=[tool])
    model = SharedModel(work.run, list(job.state["call_ids"]) if job.state else [])
    config = RunConfig(model=model, tracing_disabled=True)

    while True:
        state = None
        if job.state:
            state = await RunState.from_string(agent, job.state["text"])
            for call in state.get_interruptions():
                results[str(call.call_id)] = await settle(work, call)
                state.approve(call)  # also after a Deny, which the tool reports
        try:
            result = await Runner.run(agent, state or job.prompt, run_config=config)
        except MaxTurnsExceeded as error:
            raise Fatal(str(error)) from error
        if model.failure:  # of one inner agent, while another needs an approval
            raise model.failure
        if not result.interruptions:
            return str(result.final_output)
        text = result.to_state().to_string()
        job.state = {"text": text, "call_ids": list(model.call_ids)}
        job.save()


async def settle(work: Work, call: ToolApprovalItem) -> str:
    """Asks and pays outside the tool, so that the SDK shows no error to the model."""
    if call.name != "refund" or not call.call_id:
        raise Fatal(f"nobody approves the tool {call.name}")
    try:
        proposal = Proposal.model_validate_json(call.arguments or "")
    except ValidationError as error:
        return f"Not paid: {error}"
    return await refund(work, call.call_id, proposal.invoice, proposal.euros)
