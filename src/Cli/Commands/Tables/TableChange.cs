using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Changes parts of a table's definition with an optimistic read-modify-write.</summary>
internal static class TableChange
{
    /// <summary>The maximum number of attempts when other clients change the definition concurrently.</summary>
    private const int MaxTries = 20;

    /// <summary>Reads the definition, changes it, and writes it back if it is unchanged. Otherwise retries.</summary>
    /// <param name="client">The cluster.</param>
    /// <param name="table">The table, which is created if it does not exist.</param>
    /// <param name="change">Applies the changes.</param>
    /// <param name="options">
    /// The write options. Their precondition is checked against the definition that was read, and each attempt gets a
    /// new idempotency key.
    /// </param>
    /// <param name="mayNarrow">
    /// Sees each definition that is about to be changed, and says whether its columns may be dropped or narrowed. It
    /// may throw. Null for a change that leaves the columns alone.
    /// </param>
    /// <param name="cancellation">Cancels the call.</param>
    internal static async Task<DefineResult> ApplyAsync(
        RaftClusterClient client,
        string table,
        Func<TableDefinition, TableDefinition> change,
        WriteOptions options,
        Func<TableDefinition?, Task<bool>>? mayNarrow,
        CancellationToken cancellation
    )
    {
        for (var tries = 1; ; tries++)
        {
            var found = await client.Tables.GetAsync(
                table,
                new ReadOptions { Consistency = Consistency.Linearizable },
                cancellation
            );
            // Null for a missing table, and for kv until it has a quota.
            var revision = found?.Revision;
            if (!Holds(options.When, revision))
            {
                // Refused means that a precondition does not hold. This one is the caller's, so a retry can't help.
                return new DefineResult.Refused(revision);
            }

            var isAgreed = mayNarrow is null || await mayNarrow(found);
            var unchanged = options with
            {
                When = revision is { } at ? Precondition.AtRevision(at) : Precondition.Absent,
                Idempotency = Idempotency.Automatic,
            };

            // A revision lets the definition drop and narrow columns, so the caller must have named it or agreed.
            var isBlind = !isAgreed && revision is not null && options.When != unchanged.When;
            var result = await client.Tables.ReplaceAsync(
                table,
                change(found ?? new TableDefinition()),
                isBlind ? unchanged with { When = Precondition.Exists } : unchanged,
                cancellation
            );
            // Here Refused means that another client has changed the definition since it was read.
            if (result is not DefineResult.Refused || tries == MaxTries)
            {
                return result;
            }
        }
    }

    /// <summary>Whether the <c>--if-match</c> condition holds.</summary>
    private static bool Holds(Precondition condition, long? revision) =>
        condition == Precondition.None
        || (revision is { } at && (condition == Precondition.Exists || condition == Precondition.AtRevision(at)));
}
