using System.Text;
using System.Text.RegularExpressions;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>
/// Follows the marks of the writes through the logs of all sites. So it knows which writes each one has replaced,
/// without reading a stamp or a version vector.
/// </summary>
internal sealed partial class SharedHistory(World world)
{
    /// <summary>The rule <c>newest</c>.</summary>
    public const string Newest = "newest";

    /// <summary>The rule <c>record</c>.</summary>
    public const string Record = "record";

    /// <summary>The rule <c>merge</c>, with a sum.</summary>
    public const string Sums = "sums";

    /// <summary>The key of the row in <see cref="Sums"/> that has a TTL.</summary>
    public const string ExpiringCounter = "expiring";

    /// <summary>The rule <c>home</c>.</summary>
    public const string Homes = "homes";

    /// <summary>Each transaction writes its mark to two rows here, so it follows all that its site has.</summary>
    public const string Marks = "marks";

    private readonly Dictionary<string, SharedWrite> _byMark = [];

    public Dictionary<(string Table, string Key), List<SharedWrite>> Rows { get; } = [];

    public IEnumerable<SharedWrite> Writes => _byMark.Values;

    public string NextMark => $"write-{_byMark.Count + 1:00000}";

    public SharedWrite this[string mark] => _byMark[mark];

    public List<SharedWrite> Of(string table, string key) =>
        Rows.TryGetValue((table, key), out var writes) ? writes : Rows[(table, key)] = [];

    public void Add(SharedWrite write)
    {
        _byMark.Add(write.Mark, write);
        Of(write.Table, write.Key).Add(write);
    }

    /// <summary>Notes an entry that a site has applied.</summary>
    public void NoteApplied(SiteEntry entry, IReadOnlyList<Outcome> outcomes, SiteNode node, long revisionBefore)
    {
        if (outcomes is not [Outcome.Transacted { Succeeded: true } done])
        {
            return;
        }

        var site = node.Site;
        var marks = MarkPattern().Matches(Encoding.Latin1.GetString(entry.Bytes));
        foreach (var write in marks.Select(one => this[one.Value]))
        {
            if (write.CommittedAt is null)
            {
                write.CommittedAt = entry.At;
                write.Revision = done.Revision;
                write.Time = Writes
                    .Where(known => known.KnownAt.ContainsKey(site))
                    .Select(known => known.Time)
                    .Append(entry.At + site.Skew)
                    .Max();
                world.Require(!write.IsRejected, $"{write}, although it was rejected");
                if (done.Results[0] is OperationResult.Deleted { Existed: false })
                {
                    // Its response says that it has changed nothing.
                    Of(write.Table, write.Key).Remove(write);
                }
                else
                {
                    Of(write.Table, write.Key)
                        .FindAll(earlier => earlier.KnownAt.ContainsKey(site))
                        .ForEach(earlier => earlier.ReplacedBy.Add(write));
                }
            }

            write.KnownAt.TryAdd(site, site.Log.MaxApplied);
        }

        RequireWholeTransactions(node, revisionBefore);
    }

    /// <summary>Notes that a site has only so many entries left.</summary>
    public void NoteSetBack(SimulatedSite site, int length, TimeSpan equalAt)
    {
        foreach (var write in Writes.Where(write => write.KnownAt.GetValueOrDefault(site) > length))
        {
            write.KnownAt.Remove(site);
            write.Revision = write.Site == site ? null : write.Revision;
            write.MayBeLost |= write.KnownAt.Count == 0 && write.CommittedAt > equalAt;
        }

        // No log shows the marks of these.
        foreach (var write in Writes.Where(write => write.Table == Homes && write.CommittedAt > equalAt))
        {
            write.MayBeLost = true;
        }
    }

    [GeneratedRegex(@"write-\d{5}")]
    private static partial Regex MarkPattern();

    private void RequireWholeTransactions(SiteNode node, long revisionBefore)
    {
        using var rows = node.Store.Read();
        for (var revision = revisionBefore + 1; revision <= rows.Position.Revision; revision++)
        {
            var (first, second) = (rows.Get(Marks, "a"u8, revision), rows.Get(Marks, "b"u8, revision));
            if (!(first?.Value ?? default).Span.SequenceEqual((second?.Value ?? default).Span))
            {
                world.Fail($"revision {revision} of {node.Site} has a part of a transaction");
            }
        }
    }
}
