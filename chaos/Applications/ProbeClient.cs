using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Applications;

/// <summary>
/// Writes and reads beside an application, so that the cluster's guarantees can be checked. It stays in a table of its
/// own, because applications list and empty <c>kv</c>.
/// </summary>
internal sealed class ProbeClient : Client
{
    public const string Table = "raftcluster_chaos";
    public const string Rows = $"/v1/tables/{Table}/rows";

    /// <summary>A row that is written before any fault, and shows at the end whether the table was emptied.</summary>
    public const string Marker = $"{Rows}/marker";

    private const int MostTries = 5;

    private readonly RotatingKey _register;

    /// <summary>Each stays at one node. Otherwise all would soon wait for the same silent node.</summary>
    public ProbeClient(ClientWorld world, Random chance, RotatingKey register, int node)
        : base(world, chance, Workload.Register) => (_register, Only) = (register, node);

    /// <inheritdoc/>
    protected override int MostRest => 150;

    /// <summary>Creates the table and its marker.</summary>
    /// <exception cref="HarnessException">The nodes reject them.</exception>
    public static async Task DefineAsync(ClientWorld world)
    {
        // A busy machine has elections without any fault.
        for (var tries = 1; ; tries++)
        {
            try
            {
                var isDefined =
                    await TableClient.DefineAsync(world, $"/v1/tables/{Table}", "{}")
                    && await TableClient.DefineAsync(world, Marker, "{}");
                if (isDefined)
                {
                    return;
                }

                throw new HarnessException("the nodes reject it");
            }
            catch (Exception failed)
                when (failed is HarnessException or IOException or NotSentException or TimeoutException)
            {
                if (tries == MostTries)
                {
                    throw new HarnessException($"the table {Table} can't be created: {failed.Message}");
                }
            }
        }
    }

    /// <inheritdoc/>
    protected override async Task StepAsync(CancellationToken stop)
    {
        if (Chance.Next(3) == 0)
        {
            await PutAsync(Workload.Ledger, LedgerClient.Prefix + NewValue());
            return;
        }

        var key = _register.Key;
        var (done, _) = await (
            Chance.Next(3) == 0
                ? PutAsync(Workload.Register, key)
                : ReadAtAsync($"{Rows}/{key}", key, Consistency.Linearizable)
        );
        _register.Count(key, done.IsOpen);
    }

    private Task<(Operation Done, HttpAnswer? Answer)> PutAsync(string workload, string key) =>
        WriteAtAsync(
            $"{Rows}/{key}",
            Ask(OperationKind.Write, key) with
            {
                Workload = workload,
                Value = $$"""{"probe":"{{NewValue()}}"}""",
            },
            ("Content-Type", "application/json")
        );
}
