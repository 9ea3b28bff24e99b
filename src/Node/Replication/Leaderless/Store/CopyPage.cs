using System.IO.Hashing;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Storage.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// A range of storage keys (a partition's id followed by a row's key), from inclusive to exclusive, with the direction
/// of a scan.
/// </summary>
internal readonly record struct PlaceRange(byte[] From, byte[] To, bool Descending = false)
{
    /// <summary>Whether it contains no key.</summary>
    public bool IsEmpty => From.AsSpan().SequenceCompareTo(To) >= 0;

    /// <summary>All keys of a partition.</summary>
    public static PlaceRange Of(long partition) => new(CopyKey.Of(partition, []), CopyKey.Of(partition + 1, []));

    /// <summary>Whether it contains a key.</summary>
    public bool Has(byte[] place) => place.AsSpan().SequenceCompareTo(From) >= 0 && place.AsSpan().SequenceCompareTo(To) < 0;

    /// <summary>The part that a scan has covered once it has read the key <paramref name="last"/>.</summary>
    public PlaceRange UpTo(byte[] last) => Descending ? this with { From = last } : this with { To = [.. last, 0] };

    /// <summary>The part that remains after <paramref name="first"/> was scanned.</summary>
    public PlaceRange Behind(PlaceRange first) => Descending ? this with { To = first.From } : this with { From = first.To };
}

/// <summary>
/// All records that a replica has in a key range, few enough to fit in memory. Scans read replicas in such pages, and
/// two replicas compare a page by its hash.
/// </summary>
internal sealed record CopyPage(PlaceRange Range, IReadOnlyList<KeptRow> Rows)
{
    /// <summary>The maximum number of rows in a page.</summary>
    public const int MostRows = 1000;

    /// <summary>A page ends with the row that brings it to this many bytes.</summary>
    public const long MostBytes = 1 << 20;

    /// <summary>The total length of its keys and records.</summary>
    public long Bytes => Rows.Sum(row => (long)row.Place.Length + row.Record.Length);

    /// <summary>Reads the first page of a range.</summary>
    public static CopyPage Read(LocalCopy copy, PlaceRange range)
    {
        var page = new CopyPage(range, range.IsEmpty ? [] : copy.Read(range.From, range.To, MostRows, MostBytes, range.Descending));
        return page.Rows.Count < MostRows && page.Bytes < MostBytes ? page : page with { Range = range.UpTo(page.Rows[^1].Place) };
    }

    /// <summary>Reads all pages of a range lazily.</summary>
    public static IEnumerable<CopyPage> ReadAll(LocalCopy copy, PlaceRange range)
    {
        while (!range.IsEmpty)
        {
            var page = Read(copy, range);
            yield return page;
            range = range.Behind(page.Range);
        }
    }

    /// <summary>The length of the first page of a range.</summary>
    public static long LengthOf(LocalCopy copy, PlaceRange range) =>
        range.IsEmpty ? 0 : copy.LengthOf(range.From, range.To, MostRows, MostBytes, range.Descending);

    /// <summary>Serves another node's request to compare a page.</summary>
    public static CopyAnswer Answer(LocalCopy copy, in CopyRequest request)
    {
        var range = new PlaceRange(request.Place, request.Record.ToArray(), request.Question == CopyQuestion.CompareBack);
        var page = Read(copy, range);
        var isWhole = range.Behind(page.Range).IsEmpty;
        return isWhole && page.Hash() == request.Known ? CopyAnswer.Same : CopyAnswer.Tell(CopySums.Write(page.Rows, isWhole));
    }

    /// <summary>Builds the request that compares this page with another replica's.</summary>
    public CopyRequest Compare() => new(Range.Descending ? CopyQuestion.CompareBack : CopyQuestion.Compare, Range.From, Hash(), Range.To);

    /// <summary>Evaluates another replica's response to <see cref="Compare"/>.</summary>
    /// <returns>
    /// The part of this page that the response covers; the keys whose records differ or exist only there; and the rows
    /// that the other replica lacks.
    /// </returns>
    public (CopyPage Covered, List<byte[]> Differing, List<KeptRow> Lacking) Against(CopyAnswer answer)
    {
        if (answer.Reply == CopyReply.Same)
        {
            return (this, [], []);
        }

        var theirs = CopySums.Read(answer.Record, out var isWhole);
        var range = isWhole ? Range : Range.UpTo(theirs[^1].Place);
        var covered = new CopyPage(range, [.. Rows.Where(row => range.Has(row.Place))]);
        var mine = covered.Rows.ToDictionary(row => row.Place, PlaceComparer.Instance);
        var differing = new List<byte[]>();
        foreach (var (place, hash) in theirs)
        {
            if (!mine.Remove(place, out var row) || CopyRecord.HashOf(row.Record) != hash)
            {
                differing.Add(place);
            }
        }

        return (covered, differing, [.. mine.Values]);
    }

    /// <summary>The hash of a row's key and record.</summary>
    public static ulong HashOf(KeptRow row) => XxHash3.HashToUInt64(row.Place, (long)CopyRecord.HashOf(row.Record));

    /// <summary>The sum of its rows' hashes.</summary>
    public ulong Hash() => Rows.Aggregate(0ul, static (sum, row) => unchecked(sum + HashOf(row)));
}
