using System.Globalization;
using System.Text.Json;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Leaderless;

/// <summary>
/// Generates pairs of rows, a question and its answer, to test causal order. Each row is written once, and may be in
/// any partition of a placed table.
/// </summary>
internal sealed class Dialogue(int number)
{
    /// <summary>How the key of a question ends.</summary>
    public const string Question = "question";

    /// <summary>How the key of its answer ends.</summary>
    public const string Answer = "answer";

    /// <summary>How many exchanges share a prefix.</summary>
    private const int Chapter = 20;

    private int _latest;

    /// <summary>The exchange that was begun last.</summary>
    public int Latest => Volatile.Read(ref _latest);

    /// <summary>Begins an exchange.</summary>
    public int Begin() => Interlocked.Increment(ref _latest);

    /// <summary>What the keys of an exchange and its neighbours begin with.</summary>
    public string PrefixOf(int exchange) =>
        string.Create(CultureInfo.InvariantCulture, $"dialogue-{number}-{exchange / Chapter}-");

    /// <summary>The key of a question or an answer.</summary>
    public string KeyOf(int exchange, string part) =>
        string.Create(CultureInfo.InvariantCulture, $"{PrefixOf(exchange)}{exchange}-{part}");
}

/// <summary>Writes a question, and its answer once the question is acknowledged.</summary>
internal sealed class SpeakingClient(ClientWorld world, Random chance, Dialogue dialogue)
    : CopyClient(world, chance, Workload.Dialogue)
{
    /// <inheritdoc/>
    protected override int MostRest => 200;

    /// <inheritdoc/>
    protected override async Task StepAsync(CancellationToken stop)
    {
        var exchange = dialogue.Begin();
        if ((await PutAsync(dialogue.KeyOf(exchange, Dialogue.Question))).Outcome == Outcome.Ok)
        {
            await PutAsync(dialogue.KeyOf(exchange, Dialogue.Answer));
        }
    }
}

/// <summary>Reads an answer and then its question, or lists some of both page by page, each page at any node.</summary>
internal sealed class ListeningClient(ClientWorld world, Random chance, Dialogue dialogue)
    : CopyClient(world, chance, Workload.Dialogue)
{
    /// <summary>The filter of a list from the last key to the first.</summary>
    public const string Descending = "order=desc";

    /// <inheritdoc/>
    protected override int MostRest => 200;

    /// <inheritdoc/>
    protected override async Task StepAsync(CancellationToken stop)
    {
        // New rows may still be on their way to an owner, and old ones have moved.
        var exchange = Chance.Next(2) == 0 ? dialogue.Latest : Chance.Next(dialogue.Latest + 1);
        if (Chance.Next(3) == 0)
        {
            await ListPagesAsync(dialogue.PrefixOf(exchange), Chance.Next(2) == 0 ? Descending : null);
        }
        else if ((await GetAsync(dialogue.KeyOf(exchange, Dialogue.Answer))).Done.Result is not null)
        {
            await GetAsync(dialogue.KeyOf(exchange, Dialogue.Question));
        }
    }

    private static string? NextOf(HttpAnswer answer)
    {
        using var json = JsonDocument.Parse(answer.Body);
        return json.RootElement.TryGetProperty("next", out var next) ? next.GetString() : null;
    }

    private async Task ListPagesAsync(string prefix, string? order)
    {
        var target = $"/v1/tables/{WorkloadName}/rows?prefix={prefix}&limit=15{(order is null ? "" : "&")}{order}";
        string? next = null,
            last = null;
        do
        {
            var (page, _) = await DoAsync(
                Ask(OperationKind.List, prefix) with
                {
                    Consistency = Consistency.Linearizable,
                    Filter = order,
                    Expected = last,
                },
                "GET",
                next is null ? target : $"{target}&after={Uri.EscapeDataString(next)}",
                body: null,
                static (answer, asked) =>
                    answer.Status == 200
                        ? asked with
                        {
                            Outcome = Outcome.Ok,
                            Rows = RowsOf(answer),
                            Result = NextOf(answer),
                        }
                        : null
            );
            (next, last) = (page.Result, page.Rows is [.., var row] ? row.Key : last);
        } while (next is not null);
    }
}
