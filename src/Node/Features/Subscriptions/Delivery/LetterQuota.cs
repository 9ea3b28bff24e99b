namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>Counts the dead letters of one subscription, including those that are being written.</summary>
/// <param name="owner">The token whose quota they count against; null for none.</param>
/// <param name="table">The subscription's table; null for all.</param>
internal sealed class LetterTally(string? owner, string? table)
{
    /// <summary>
    /// The bytes that are charged for a letter's rows, besides the change (the event's data) that it holds.
    /// </summary>
    private const int RowBytes = 256;

    private int _count;
    private long _bytes;

    public string? Owner => owner;

    public string? Table => table;

    public int Count => Volatile.Read(ref _count);

    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>The bytes that the letters count against a quota.</summary>
    public long StoredBytes => Bytes + ((long)RowBytes * Count);

    /// <summary>Adds letters, or with negative numbers removes them. For one task at a time.</summary>
    public void Add(int count, long bytes) => Set(Count + count, Bytes + bytes);

    public void Set(int count, long bytes)
    {
        Volatile.Write(ref _count, count);
        Volatile.Write(ref _bytes, bytes);
    }
}

/// <summary>
/// Limits the dead letters of all subscriptions that one token without administrator rights owns. Together they may
/// have as many bytes as a single subscription may, and for one table no more than that table's quota. Thread-safe.
/// </summary>
internal sealed class LetterQuota
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, LetterTally> _tallies = [];

    /// <summary>
    /// Starts to count a subscription's letters against its owner. A null tally, or one without an owner, ends that.
    /// </summary>
    public void Track(string name, LetterTally? tally)
    {
        lock (_gate)
        {
            if (tally?.Owner is null)
            {
                _ = _tallies.Remove(name);
            }
            else
            {
                _tallies[name] = tally;
            }
        }
    }

    /// <summary>Counts one more letter, unless the quota is used up.</summary>
    /// <param name="tableQuota">That table's <c>maxBytes</c>; null for none.</param>
    /// <returns>Why it was not counted; null when it was.</returns>
    public string? TryAdd(LetterTally tally, string table, long? tableQuota, long bytes)
    {
        lock (_gate)
        {
            // Tallies without an owner are not tracked, so for them this is empty, and no limit applies.
            var owned = _tallies.Values.Where(letters => letters.Owner == tally.Owner).ToList();
            if (owned.Sum(static letters => letters.StoredBytes) >= DeadLetters.MaxBytes)
            {
                return $"the subscriptions of the token '{tally.Owner}' have reached a token's limit of dead letters";
            }

            // A subscription to all tables counts in full against each. The comparison with a null quota is false.
            var ofTable = owned
                .Where(letters => (letters.Table ?? table) == table)
                .Sum(static letters => letters.StoredBytes);
            if (tally.Owner is not null && ofTable >= tableQuota)
            {
                return $"the dead letters of the token '{tally.Owner}' have reached the size of the quota of {table}";
            }

            tally.Add(1, bytes);
            return null;
        }
    }
}
