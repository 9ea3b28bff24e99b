using System.Globalization;
using System.Text.Json;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Leaderless;

/// <summary>
/// The base class of clients of a table without a leader. The table is named after the workload. Responses have no
/// revision of the cluster's history, so only the row's stamp is recorded.
/// </summary>
internal abstract class CopyClient(ClientWorld world, Random chance, string workload) : Client(world, chance, workload)
{
    /// <summary>The quorum of a read that queries every replica.</summary>
    public const string FromAll = "r=all";

    /// <summary>The quorum of a write for which one disk is enough.</summary>
    public const string ToOne = "w=1";

    /// <summary>How many members store each row of a table; null if it is not sharded.</summary>
    public static int? ReplicasOf(ClientWorld world, string table) =>
        table == Workload.Sharded ? 2
        : world.IsPlaced ? 3
        : null;

    /// <summary>Defines the tables.</summary>
    /// <returns>Whether the program knows such tables: an older one does not.</returns>
    /// <exception cref="HarnessException">No node accepted the definition, although no fault is active yet.</exception>
    public static async Task<bool> DefineAsync(ClientWorld world)
    {
        foreach (var table in world.LeaderlessTables)
        {
            var definition = table switch
            {
                Workload.Recorded => """{"leaderless":{},"conflicts":"record"}""",
                Workload.Merged or Workload.Sharded => """
                    {"leaderless":{},"conflicts":"merge","columns":[
                    {"name":"n","type":"number","merge":"sum","default":0},{"name":"tags","type":"array","merge":"set","default":[]}]}
                    """,
                _ => """{"leaderless":{},"conflicts":"newest"}""",
            };
            definition = ReplicasOf(world, table) is { } replicas
                ? definition.Replace(
                    "\"leaderless\":{}",
                    $"\"leaderless\":{{\"n\":{replicas},\"partitions\":8}}",
                    StringComparison.Ordinal
                )
                : definition;
            if (!await TableClient.DefineAsync(world, $"/v1/tables/{table}", definition))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Reads a row. The result has all its versions, with spaces between them.</summary>
    protected async Task<(Operation Done, string? Context)> GetAsync(string row, string quorum = "r=majority")
    {
        string? context = null;
        var (done, _) = await DoAsync(
            Ask(OperationKind.Read, row) with
            {
                Consistency = quorum == "r=1" ? Consistency.Local : Consistency.Linearizable,
                Quorum = quorum,
            },
            "GET",
            TargetOf(row, quorum) + (WorkloadName == Workload.Recorded ? "&conflicts=true" : ""),
            body: null,
            (answer, asked) =>
                IsAbsent(answer) ? asked with { Outcome = Outcome.Ok }
                : answer.Status != 200 ? null
                : asked with
                {
                    Outcome = Outcome.Ok,
                    RowRevision = RowRevisionOf(answer),
                    Result = WorkloadName == Workload.Recorded ? VersionsOf(answer, out context) : answer.Text,
                }
        );
        return (done, context);
    }

    /// <summary>Writes a new value, which replaces the versions that a read showed.</summary>
    protected Task<Operation> PutAsync(
        string row,
        string quorum = "w=majority",
        string? shown = null,
        string? context = null
    ) =>
        SendAsync(
            Ask(OperationKind.Write, row) with
            {
                Value = $$"""{"v":"{{NewValue()}}"}""",
                Quorum = quorum,
                Expected = shown,
            },
            context
        );

    /// <summary>Deletes a row.</summary>
    protected Task<Operation> DeleteAsync(string row, string? shown = null, string? context = null) =>
        SendAsync(Ask(OperationKind.Write, row) with { Expected = shown }, context);

    /// <summary>Adds 1 to a merged row's sum, and a new element to its set, in one write.</summary>
    protected Task<Operation> AddAsync(string row, string quorum = "w=majority", long? ttlMs = null)
    {
        var add = Ask(OperationKind.Patch, row) with { Value = NewValue(), Quorum = quorum, TtlMs = ttlMs };
        return SendAsync(
            add,
            "PATCH",
            TargetOf(row, quorum) + (ttlMs is null ? "" : $"&ttl={ttlMs}ms"),
            $$"""[{"op":"add","column":"n","by":1},{"op":"addElement","column":"tags","value":"{{add.Value}}"}]""",
            context: null
        );
    }

    private static bool IsAbsent(HttpAnswer answer) =>
        answer.Status == 404 && !answer.Text.Contains("table-absent", StringComparison.Ordinal);

    private static string VersionsOf(HttpAnswer answer, out string? context)
    {
        using var json = JsonDocument.Parse(answer.Body);
        context = json.RootElement.GetProperty("context").GetString();
        return string.Join(
            ' ',
            json.RootElement.GetProperty("versions")
                .EnumerateArray()
                .Select(version => version.GetProperty("value").GetRawText())
        );
    }

    private string TargetOf(string row, string? quorum) =>
        $"/v1/tables/{WorkloadName}/rows/{row}{(quorum is null ? "" : "?")}{quorum}";

    private Task<Operation> SendAsync(Operation write, string? context) =>
        SendAsync(
            write,
            write.Value is null ? "DELETE" : "PUT",
            TargetOf(write.Key, write.Quorum),
            write.Value,
            context
        );

    private async Task<Operation> SendAsync(
        Operation write,
        string method,
        string target,
        string? body,
        string? context
    )
    {
        var (done, _) = await DoAsync(
            write,
            method,
            target,
            body,
            static (answer, asked) =>
                asked.Value is null && IsAbsent(answer) ? asked with { Outcome = Outcome.Ok }
                : answer.Status is not (200 or 201 or 202) ? null
                : asked with
                {
                    Outcome = Outcome.Ok,
                    RowRevision = NumberOf(answer, "revision"),
                    Copies = int.Parse(answer.Headers["Raft-Copies"].Split('/')[0], CultureInfo.InvariantCulture),
                },
            [("Content-Type", "application/json"), .. context is null ? [] : new[] { ("Raft-Resolve", context) }]
        );
        return done;
    }
}
