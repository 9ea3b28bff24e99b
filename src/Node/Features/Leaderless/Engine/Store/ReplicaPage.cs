using System.IO.Hashing;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// All records that a replica has in a key range, few enough to fit in memory. Scans read replicas in such pages, and
/// two replicas compare a page by its hash.
/// </summary>
/// <remarks>
/// For example, A sends B the range and the hash of a page (<see cref="ToCompareRequest"/>). If B's rows of that range
/// have another hash, B lists the key and the hash of each (<see cref="RespondToCompare"/>). From that list, A finds
/// the rows to fetch and to send (<see cref="Diff"/>).
/// </remarks>
internal sealed record ReplicaPage(StorageKeyRange Range, IReadOnlyList<StoredReplicaRow> Rows)
{
    public const int MaxRows = 1000;

    /// <summary>A page ends with the row that brings it to this many bytes.</summary>
    public const long MaxBytes = 1 << 20;

    /// <summary>The total length of its keys and records.</summary>
    public long Bytes => Rows.Sum(row => (long)row.StorageKey.Length + row.Record.Length);

    public static ReplicaPage Read(LocalReplica replica, StorageKeyRange range)
    {
        var page = new ReplicaPage(
            range,
            range.IsEmpty ? [] : replica.Read(range.From, range.To, MaxRows, MaxBytes, range.Descending)
        );
        var isFull = page.Rows.Count >= MaxRows || page.Bytes >= MaxBytes;

        // More rows may follow a full page, so it covers the range only up to and including its last row.
        return isFull ? page with { Range = range.UpTo(page.Rows[^1].StorageKey) } : page;
    }

    /// <summary>Reads all pages of a range lazily.</summary>
    public static IEnumerable<ReplicaPage> ReadAll(LocalReplica replica, StorageKeyRange range)
    {
        while (!range.IsEmpty)
        {
            var page = Read(replica, range);
            yield return page;
            range = range.After(page.Range);
        }
    }

    /// <summary>The bytes of the first page of a range, so that a caller can reserve memory before it reads.</summary>
    public static long LengthOf(LocalReplica replica, StorageKeyRange range) =>
        range.IsEmpty ? 0 : replica.LengthOf(range.From, range.To, MaxRows, MaxBytes, range.Descending);

    /// <summary>
    /// Serves another node's request to compare a page. It responds that the page is the same, or with the hash of each
    /// row.
    /// </summary>
    public static ReplicaResponse RespondToCompare(LocalReplica replica, in ReplicaRequest request)
    {
        // ToCompareRequest has put the range into StorageKey and Record, and the hash of its page into Argument.
        var range = new StorageKeyRange(
            request.StorageKey,
            request.Record.ToArray(),
            request.Kind == ReplicaRequestKind.CompareDescending
        );
        var page = Read(replica, range);

        // This replica may have more rows in the range than fit a page, so that a part of the range remains after it.
        // Then only the rows of this page are listed, and the response says that it is incomplete.
        var isComplete = range.After(page.Range).IsEmpty;
        return isComplete && page.Hash() == request.Argument
            ? ReplicaResponse.Same
            : ReplicaResponse.WithRecord(RowHashes.Write(page.Rows, isComplete));
    }

    /// <summary>
    /// Builds the request that asks another replica where its pages of an ascending range end. Over a connection with a
    /// long round trip, a comparison can then fetch several of those pages at once.
    /// </summary>
    public static ReplicaRequest ToSplitRequest(StorageKeyRange range) =>
        new(ReplicaRequestKind.Split, StorageKey: range.From, Argument: 0, Record: range.To);

    /// <summary>
    /// Serves that request in the format of a comparison's response: each key is the end of a page. It lists only as
    /// many pages as a comparison can have in flight, so a remainder needs another request.
    /// </summary>
    public static ReplicaResponse RespondToSplit(LocalReplica replica, in ReplicaRequest request)
    {
        var pages = ReadAll(replica, new(request.StorageKey, request.Record.ToArray())).Take(PageWindow.MaxPages);
        return ReplicaResponse.WithRecord(
            RowHashes.Write([.. pages.Select(page => new StoredReplicaRow(page.Range.To, []))], isComplete: true)
        );
    }

    /// <summary>
    /// Cuts a range into the pages that such a response lists, and the remainder after them. The remainder comes first,
    /// so that the request to split it travels while those pages are fetched.
    /// </summary>
    public static List<StorageKeyRange> Split(StorageKeyRange range, ReplicaResponse response)
    {
        var pages = new List<StorageKeyRange>();
        foreach (var (end, _) in RowHashes.Read(response.Record, out _))
        {
            pages.Add(range with { To = end });
            range = range.After(pages[^1]);
        }

        return [range, .. pages];
    }

    public ReplicaRequest ToCompareRequest() =>
        new(
            Range.Descending ? ReplicaRequestKind.CompareDescending : ReplicaRequestKind.Compare,
            StorageKey: Range.From,
            Argument: Hash(),
            Record: Range.To
        );

    /// <summary>Evaluates another replica's response to <see cref="ToCompareRequest"/>.</summary>
    /// <returns>
    /// The part of this page that the response covers; the keys whose records differ or exist only on the other
    /// replica; and the rows that the other replica lacks.
    /// </returns>
    public (ReplicaPage Covered, List<byte[]> Differing, List<StoredReplicaRow> Lacking) Diff(ReplicaResponse response)
    {
        if (response.Kind == ReplicaResponseKind.Same)
        {
            return (this, [], []);
        }

        var remote = RowHashes.Read(response.Record, out var isComplete);
        // If the other replica has more rows in the range than fit a page, its response ends at the last one listed.
        var range = isComplete ? Range : Range.UpTo(remote[^1].StorageKey);
        var covered = new ReplicaPage(range, [.. Rows.Where(row => range.Contains(row.StorageKey))]);
        var local = covered.Rows.ToDictionary(row => row.StorageKey, KeysByBytes.Instance);
        var differing = new List<byte[]>();
        // Each remote key is taken out of the local rows, so those that remain exist only here.
        foreach (var (storageKey, hash) in remote)
        {
            if (!local.Remove(storageKey, out var row) || ReplicaRecord.HashOf(row.Record) != hash)
            {
                differing.Add(storageKey);
            }
        }

        return (covered, differing, [.. local.Values]);
    }

    /// <summary>The hash of a row's key and record. The record's hash is the seed for hashing the key.</summary>
    public static ulong HashOf(StoredReplicaRow row) =>
        XxHash3.HashToUInt64(row.StorageKey, (long)ReplicaRecord.HashOf(row.Record));

    /// <summary>The hash of the page: the sum of its rows' hashes, the same in both scan directions.</summary>
    public ulong Hash() => Rows.Aggregate(0ul, static (sum, row) => unchecked(sum + HashOf(row)));
}
