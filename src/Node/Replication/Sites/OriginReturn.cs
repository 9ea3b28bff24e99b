using System.Collections.Immutable;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// A start after which a site returned to its usual origin. Its stamps from then on claim every earlier write of that
/// origin, so the site has vouched that there is none after <paramref name="Revision"/>. The other sites keep these
/// records, and show them to each later run of the site.
/// </summary>
/// <remarks>
/// Example: site A writes the revisions 91 to 100 while it is cut off, and dies. It starts on a snapshot of revision
/// 90, finds nothing later at B, and returns to its origin. If its newer disk starts again, a merge would take 91 to
/// 100 for replaced. B shows it the return from 90, which is in its history, on a timeline that is not.
/// </remarks>
/// <param name="From">The timeline of <paramref name="Revision"/>.</param>
/// <param name="Revision">The site's last revision before that start.</param>
/// <param name="On">The timeline on which it returned.</param>
internal sealed record OriginReturn(ulong From, long Revision, ulong On)
{
    /// <summary>The list travels with each page, so it must be short.</summary>
    private const int MaxCount = 8;

    /// <summary>A site's list once it returns now. Without timelines it stays as it is.</summary>
    public static ImmutableArray<OriginReturn>? Add(OwnSite self, Timelines timelines)
    {
        if (self.SpareSince is not { } since)
        {
            return self.Returns;
        }

        // A job of the leader may have written before the switch, so the start is where that timeline begins.
        var started = timelines.Listed.LastOrDefault(timeline => timeline.First <= since + 1);
        var before = timelines.At(started.First - 1);
        if (before.Timeline == 0)
        {
            return self.Returns;
        }

        return Latest((self.Returns ?? []).Add(new OriginReturn(before.Timeline, before.Revision, timelines.Last.Id)));
    }

    /// <summary>The part of a list that is kept; null for none.</summary>
    public static ImmutableArray<OriginReturn>? Latest(ImmutableArray<OriginReturn>? returns) =>
        returns?.TakeLast(MaxCount).ToImmutableArray();

    /// <summary>Whether another run made this return, and so has claimed writes that only this run has.</summary>
    /// <param name="rows">This site's rows, caught up.</param>
    /// <param name="self">This site.</param>
    /// <param name="confirmed">The last revision that the other site is known to have from this run.</param>
    public bool StrandsWritesOf(IRowReader rows, OwnSite self, long confirmed)
    {
        var timelines = rows.Timelines;
        var isOfOtherRun = timelines.At(Revision).Timeline == From && timelines.Listed.All(own => own.Id != On);

        // No other run writes under this one's spare origin.
        var (first, last) = (Math.Max(Revision, confirmed) + 1, self.SpareSince ?? rows.Position.Revision);
        return isOfOtherRun && first <= last && (first < rows.OldestRevision || HasWritten(rows, self, first, last));
    }

    private static bool HasWritten(IRowReader rows, OwnSite self, long first, long last)
    {
        using var change = rows.Changes(new ChangePosition(first));
        while (change.NextTransaction() && change.Revision <= last)
        {
            while (change.NextChange())
            {
                if (change.Table[0] != '$' && change.ReadSite() == self.Name)
                {
                    return true;
                }
            }
        }

        return false;
    }
}
