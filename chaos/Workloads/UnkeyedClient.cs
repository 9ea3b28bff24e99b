using System.Globalization;
using System.Text.Json;
using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Workloads;

/// <summary>
/// Counts in a row of its own, without idempotency keys or retries. After an unknown outcome it starts a new row, so
/// that each count is exact.
/// </summary>
/// <param name="world">What all clients share.</param>
/// <param name="chance">The source of its random choices.</param>
/// <param name="puts">Whether it counts the versions of puts, which followers forward differently from sums.</param>
internal sealed class UnkeyedClient(ClientWorld world, Random chance, bool puts)
    : Client(world, chance, Workload.Unkeyed)
{
    /// <inheritdoc/>
    protected override int MostRest => 20;

    /// <inheritdoc/>
    protected override Task StepAsync(CancellationToken stop)
    {
        var key = string.Create(CultureInfo.InvariantCulture, $"unkeyed/{Process}");
        if (puts)
        {
            var put = Ask(OperationKind.Write, key) with { Value = NewValue() };
            return CountAsync(put, "PUT", $"/v1/kv/{key}", put.Value, static json => json.GetProperty("version"));
        }

        var add = Ask(OperationKind.Add, key) with { Value = "1" };
        var item = $$"""{"op":"add","key":"{{key}}","by":1}""";
        return Chance.Next(2) == 0
            ? DoInBatchAsync(
                add,
                item,
                static (own, asked) => asked with { Result = own.GetProperty("value").GetRawText() }
            )
            : CountAsync(
                add,
                "POST",
                "/v1/txn",
                $$"""{"then":[{{item}}]}""",
                static json => json.GetProperty("results")[0].GetProperty("value")
            );
    }

    private async Task CountAsync(
        Operation write,
        string method,
        string target,
        string body,
        Func<JsonElement, JsonElement> count
    ) =>
        await DoAsync(
            write,
            method,
            target,
            body,
            (answer, asked) =>
                answer.Status is 200 or 201
                    ? asked with
                    {
                        Outcome = Outcome.Ok,
                        Result = count(JsonElement.Parse(answer.Text)).GetRawText(),
                        Revision = NumberOf(answer, "revision"),
                    }
                    : null,
            ("Content-Type", puts ? "text/plain" : "application/json")
        );
}
