using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>The parameters of an import from a file.</summary>
/// <param name="Table">The table that the rows go to; null for kv.</param>
/// <param name="Prefix">Only rows whose key has this prefix are imported.</param>
/// <param name="To">The prefix that replaces it; null keeps it.</param>
/// <param name="KeepsExisting">Whether existing rows are left unchanged.</param>
/// <param name="WithLeased">Whether rows that had a lease are imported as permanent rows.</param>
/// <param name="SkipsRejected">Whether rows that can't be written are named and left out.</param>
internal sealed record ImportPlan(
    string? Table,
    string Prefix,
    string? To,
    bool KeepsExisting,
    bool WithLeased,
    bool SkipsRejected
)
{
    private static readonly TimeSpan _maxTtl = TimeSpan.FromDays(365);

    /// <summary>Whether rows share transactions, and so revisions.</summary>
    internal bool Batches { get; init; }

    internal GeneratedKeys? Generated { get; init; }

    internal bool HasColumns => Table is not null and not "kv";

    /// <summary>
    /// Whether a row is skipped because it had a lease and the file has no usable remaining time for it: none at all,
    /// or more than nodes accept. The comparison is negated so that a missing time counts too.
    /// </summary>
    internal bool LeavesOut(ImportedRow row) => row.IsLeased && !WithLeased && !(row.TimeLeft <= _maxTtl);

    /// <summary>Returns a row's time to live; null for no expiry.</summary>
    /// <remarks>
    /// A listed row is one that raftctl or a node has exported. A node whose clock is behind may list slightly more
    /// than the maximum TTL, so that is capped.
    /// </remarks>
    internal TimeSpan? TimeToLiveOf(ImportedRow row)
    {
        if (row.IsLeased && WithLeased)
        {
            return null;
        }

        return row.IsListed && row.TimeLeft > _maxTtl ? _maxTtl : row.TimeLeft;
    }

    /// <summary>Validates a row. Returns the error, or null.</summary>
    internal string? Validate(ImportedRow row) =>
        row switch
        {
            { Error: { } error } => error,
            { IsObject: true } when Table is "kv" =>
                "its value is an object, but kv has only text and bytes: make the value a string, or choose another table",
            { IsObject: true } when !HasColumns => "it has columns: specify the target table with --table",
            { IsObject: false } when HasColumns =>
                $"it has no columns, and so can't be imported into the table {Table}: --key key makes each object a row",
            { Key.Length: 0 } => "its key is empty",
            _ => ValidateKey(KeyOf(row)),
        };

    /// <summary>Whether a row matches the prefix. A row with an unreadable key counts as matching.</summary>
    internal bool Matches(ImportedRow row) =>
        row.Key.Length == 0 || row.Key.StartsWith(Prefix, StringComparison.Ordinal);

    internal string KeyOf(ImportedRow row) => To is null ? row.Key : To + row.Key[Prefix.Length..];

    // The client owns the rules for keys, and applies them to each address.
    private string? ValidateKey(string key)
    {
        try
        {
            _ = RowAddress.In(Table ?? "kv", key);
            return null;
        }
        catch (ArgumentException wrong)
        {
            return Failure.Of(wrong)!.Message;
        }
    }
}
