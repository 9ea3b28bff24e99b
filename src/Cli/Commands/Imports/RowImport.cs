using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Writes the rows of <c>raftctl import</c> and <c>raftctl undo</c>, choosing the kind of request that can carry them:
/// a plain put, or a transaction for many rows or for a key that no URL can hold.
/// </summary>
internal sealed class RowImport(CommandContext context, RaftClusterClient client, ImportPlan plan)
{
    /// <summary>Nodes accept URLs of up to 16 KiB, and each byte of a key takes up to three characters.</summary>
    private const int MaxAddressLength = 15 << 10;

    /// <summary>A character of a key has up to three bytes of UTF-8, and so takes up to nine in a URL.</summary>
    private const int MaxEncodedCharacterLength = 9;

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(200);

    // The definition of the table that the rows go to, read on first use. An import into kv never needs it.
    private readonly Lazy<Task<TableDefinition?>> _table = new(() =>
        client.Tables.GetAsync(plan.Table!, cancellation: context.Cancellation)
    );

    /// <summary>Whether the rows go to kv, and not to a table of JSON rows.</summary>
    private bool IsForKv => !plan.HasColumns;

    /// <summary>
    /// Writes a row. An exported row may be too large for a plain put (<c>too-large</c>), or have a key that its table
    /// generates (<c>absent</c>). It is then resent with the import flag, which allows both.
    /// </summary>
    /// <param name="key">The row's key.</param>
    /// <param name="row">The row. <c>IsListed</c> means that raftctl or a node has exported it.</param>
    /// <param name="isStopped">Whether the import is ending, so that nothing is retried any more.</param>
    internal async Task<PutResult> PutAsync(string key, ImportedRow row, Func<bool> isStopped)
    {
        var timeLeft = plan.TimeToLiveOf(row);
        // A row that is meant to be permanent must not get the default TTL of its new table. If no time left is known,
        // two kinds of rows are permanent: an exported row, whose export would have shown a TTL, and one that is
        // imported without its lease.
        var overridesTableTtl =
            timeLeft is null
            && (row.IsListed || row.IsLeased)
            && !IsForKv
            && (await _table.Value)?.Leaderless?.TimeToLive is not null;
        var options = new WriteOptions
        {
            When = plan.KeepsExisting ? Precondition.Absent : Precondition.None,
            ContentType = row.ContentType,
            TimeToLive = overridesTableTtl ? Timeout.InfiniteTimeSpan : timeLeft,
        };
        try
        {
            return await SendAsync(key, row, options, isStopped);
        }
        catch (RaftClusterException rejected)
            when (rejected.Outcome is Outcome.NotApplied
                && (
                    row.IsListed
                        ? rejected.Code is "too-large" or "absent"
                        : row.HasExportedKey && rejected.Code is "absent"
                )
            )
        {
            return await SendAsync(key, row, options with { IsImport = true }, isStopped);
        }
    }

    /// <summary>Writes rows in one transaction.</summary>
    /// <returns>How many of them replaced a row; null if nothing was written, and they must go one by one.</returns>
    internal async Task<int?> PutAllAsync(List<ImportedRow> rows)
    {
        // A batch is one transaction. Nodes reject it for a leaderless table, or if its rows have different home sites.
        var table = IsForKv ? null : await _table.Value;
        if (
            table?.Leaderless is not null
            || (table?.Home is { } homes && rows.DistinctBy(row => HomeOf(plan.KeyOf(row), homes)).Count() > 1)
        )
        {
            return null;
        }

        var transaction = client.Transaction();
        var puts = new List<Operation<WrittenRow>>(rows.Count);
        foreach (var row in rows)
        {
            var address = RowAddress.In(plan.Table ?? "kv", plan.KeyOf(row));
            var options = new WriteOptions { ContentType = row.ContentType, TimeToLive = plan.TimeToLiveOf(row) };
            puts.Add(address.Put(row.Value, options));
            _ = transaction.If(plan.KeepsExisting ? [address.Absent()] : []).Then(puts[^1]);
        }

        var result = await transaction.CommitAsync(cancellation: context.Cancellation);

        return result.Succeeded ? puts.Count(put => result.Of(put).Version > 1) : null;
    }

    private static string? HomeOf(string key, IReadOnlyDictionary<string, string> homes) =>
        homes
            .Keys.Where(prefix => key.StartsWith(prefix, StringComparison.Ordinal))
            .MaxBy(static prefix => prefix.Length)
            is { } longest
            ? homes[longest]
            : null;

    private Task<PutResult> SendAsync(string key, ImportedRow row, WriteOptions options, Func<bool> isStopped)
    {
        if (!IsForKv)
        {
            return PutInTableAsync(key, row, options, isStopped);
        }

        // A URL can't carry a NUL, or a very long key. A short key fits for certain, so its bytes are not counted.
        var fitsAddress =
            !key.Contains('\0', StringComparison.Ordinal)
            && (
                key.Length <= MaxAddressLength / MaxEncodedCharacterLength
                || 3 * KeyText.ToBytes(key).Length <= MaxAddressLength
            );
        return fitsAddress
            ? client.PutAsync(key, row.Value, options, context.Cancellation)
            : PutInTransactionAsync(key, row, options);
    }

    /// <summary>
    /// Writes a row in a transaction, which carries the key in its body. etcd's clients write keys that no URL can
    /// carry.
    /// </summary>
    private async Task<PutResult> PutInTransactionAsync(string key, ImportedRow row, WriteOptions options)
    {
        var address = RowAddress.Kv(key);
        var put = address.Put(row.Value, options with { When = Precondition.None });
        var result = await client
            .Transaction()
            .If(plan.KeepsExisting ? [address.Absent()] : [])
            .Then(put)
            .CommitAsync(cancellation: context.Cancellation);
        return result.Succeeded
            ? new PutResult.Written(result.Revision, result.Of(put).Version, Created: false)
            : new PutResult.Refused(CurrentRevision: null);
    }

    /// <summary>Writes a row of a table, retrying until the timeout while too few replicas acknowledge it.</summary>
    /// <remarks>The node rejects a retry that could replace the write of another client.</remarks>
    private async Task<PutResult> PutInTableAsync(
        string key,
        ImportedRow row,
        WriteOptions options,
        Func<bool> isStopped
    )
    {
        var rows = client.Table(plan.Table!);
        var time = context.Terminal.Time;
        var began = time.GetTimestamp();
        OutcomeUnknownException? lastUnknown = null;
        while (true)
        {
            try
            {
                return await rows.PutAsync(key, row.Value, options, context.Cancellation);
            }
            catch (OutcomeUnknownException unknown) when (unknown.Code is "copies-timeout")
            {
                lastUnknown = unknown;
            }
            catch (RaftClusterException) when (lastUnknown is not null)
            {
                // A failed retry says nothing about the earlier attempt.
                throw lastUnknown;
            }

            // Too few replicas have acknowledged the put, so it may or may not have been applied.
            var isSafe = await IsRepeatSafeAsync();
            var timeLeft = context.Timeout - time.GetElapsedTime(began) - _pause;
            if (!isSafe || timeLeft < _pause || isStopped())
            {
                throw lastUnknown;
            }

            await context.DelayAsync(_pause);
            // RepeatsAfter tells the node how long ago the first attempt started, so that it can detect later writes.
            options = options with
            {
                Patience = timeLeft,
                RepeatsAfter = time.GetElapsedTime(began),
            };
        }
    }

    /// <summary>
    /// Whether a put with an unknown outcome may be retried. It may not if the table has a sum column: a put adds the
    /// difference to the old value there, and a retry could add it twice.
    /// </summary>
    private async Task<bool> IsRepeatSafeAsync()
    {
        try
        {
            return await _table.Value is { } table
                && !(table.Columns ?? []).Any(static column => column.Merge == ColumnMerge.Sum);
        }
        catch (RaftClusterException)
        {
            return false;
        }
    }
}
