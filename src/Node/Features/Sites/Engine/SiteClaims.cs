using System.Collections.Immutable;
using System.Globalization;
using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>Whether a request comes from the site that it names.</summary>
internal enum ClaimVerdict
{
    /// <summary>It does, or nothing shows otherwise.</summary>
    Accepted,

    /// <summary>The check is running. Meanwhile the sender may read changes, but its forwarded writes wait.</summary>
    Pending,

    /// <summary>It comes from a cluster that runs on a copy of the site's disks.</summary>
    Copy,
}

/// <summary>
/// Checks that a request really comes from the site that it names. A cluster that is started on a copy of that site's
/// disks, say for a test, has the same id and the same tokens. The real site is the one at the addresses that an
/// operator has registered.
/// </summary>
/// <remarks>
/// Each request carries a claim: the sender's newest revision, with its timeline. A timeline is a random id that each
/// new leader draws for its revisions, so the copy's first write puts it on one that the real site lacks.
/// <para>
/// If a claim has an unknown timeline, this node starts an inquiry: it asks the registered addresses whether they have
/// that revision on that timeline. If they deny it, the sender is a copy. If they don't respond, the claim stays
/// pending, unless the sender has been running since the link last reached it. A network that is cut in one direction
/// then stops neither replication in the other, nor the writes of a site that has only elected a new leader.
/// </para>
/// </remarks>
internal sealed class SiteClaims(LocalSite local, SiteClient client, CancellationToken stop)
{
    private const int MaxInquiries = 64;

    /// <summary>How long a known run waits for an inquiry: less than a write waits at its home.</summary>
    private static readonly TimeSpan _maxPending = TimeSpan.FromSeconds(1.5);

    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// An inquiry that has not confirmed the site is repeated after this time, because a copy may take the site's
    /// place, and an unreachable site may return.
    /// </summary>
    private static readonly TimeSpan _repeatAfter = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan _warningPeriod = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly List<Inquiry> _inquiries = [];

    /// <summary>Explains the verdict <see cref="ClaimVerdict.Copy"/> at either end.</summary>
    public static string Explain(SiteRow site) =>
        $"two clusters claim to be the site {site.Name}. The one at {site.Urls[0].GetLeftPart(UriPartial.Authority)} "
        + "is accepted, and the other, which runs on a copy of its disks, is rejected. If that one replaces the site, "
        + "give its addresses to the other sites with 'raftctl site add'";

    /// <summary>Judges a request of a site by the position that it carries. It never waits.</summary>
    /// <param name="run">The sender's <see cref="OwnSite.Run"/>; null if it has sent none.</param>
    public ClaimVerdict Judge(SiteRow site, TimelinePosition claim, ulong? run = null)
    {
        // Timeline 0 means no claim. Mark is the last position that this site has pulled from the registered addresses,
        // so its timeline is known to be that of the real site.
        if (claim.Timeline == 0 || claim.Timeline == site.Mark?.Timeline)
        {
            return ClaimVerdict.Accepted;
        }

        lock (_lock)
        {
            var now = local.Time.GetTimestamp();
            var inquiry = FindOrAdd(site, claim.Timeline, now);
            inquiry.LastClaimedAt = now;
            var holdsWrites = inquiry.IsSite is null && (run is null || run != site.Run);
            var pause = holdsWrites && inquiry.HasEnded ? _maxPending : _repeatAfter;
            var isDue = inquiry.AskedAt is not { } askedAt || local.Time.GetElapsedTime(askedAt) >= pause;
            if (isDue && inquiry.IsSite != true)
            {
                inquiry.AskedAt = now;
                BackgroundTasks.StartJob("inquiry of a site", () => Task.Run(() => AskAsync(site, claim, inquiry)));
            }

            if (inquiry.IsSite == false)
            {
                return ClaimVerdict.Copy;
            }

            var hasWaited = inquiry.HasEnded || local.Time.GetElapsedTime(inquiry.FirstClaimedAt) >= _maxPending;
            return hasWaited && !holdsWrites ? ClaimVerdict.Accepted : ClaimVerdict.Pending;
        }
    }

    /// <summary>Whether this node has lately rejected a copy of a site.</summary>
    public bool HasRejectedCopyOf(SiteRow site)
    {
        lock (_lock)
        {
            return _inquiries.Exists(inquiry =>
                inquiry.IsSite == false
                && inquiry.IsAbout(site)
                && local.Time.GetElapsedTime(inquiry.LastClaimedAt) < _warningPeriod
            );
        }
    }

    private Inquiry FindOrAdd(SiteRow site, ulong timeline, long now)
    {
        if (_inquiries.Find(inquiry => inquiry.Timeline == timeline && inquiry.IsAbout(site)) is { } known)
        {
            return known;
        }

        if (_inquiries.Count == MaxInquiries)
        {
            _ = _inquiries.Remove(_inquiries.MinBy(static inquiry => inquiry.LastClaimedAt)!);
        }

        _inquiries.Add(new Inquiry(site.Name, site.Urls, timeline, now));
        return _inquiries[^1];
    }

    private async Task AskAsync(SiteRow site, TimelinePosition claim, Inquiry inquiry)
    {
        bool? isSite = null;
        foreach (var url in client.AddressesOf(site).ToList())
        {
            isSite ??= await HasPositionAsync(site.Name, url, claim);
        }

        lock (_lock)
        {
            // Without any response, the earlier verdict stays.
            inquiry.IsSite = isSite ?? inquiry.IsSite;
            inquiry.HasEnded = true;
        }
    }

    /// <summary>Whether the site at an address has a position; null if it does not say.</summary>
    private async Task<bool?> HasPositionAsync(string name, Uri url, TimelinePosition claim)
    {
        try
        {
            OwnSite self;
            using (var rows = local.Store.Read())
            {
                self = OwnSite.Read(rows)!;
            }

            // Request the changes after the claimed revision. The response's Before is then the position of that
            // revision in the responding site's history. With wait=0s, its node first confirms that it is caught up.
            // Before is null in two cases: the revision is compacted, which proves nothing, or that site has not
            // reached it, a denial.
            var query = string.Create(CultureInfo.InvariantCulture, $"from={claim.Revision + 1}&wait=0s");
            using var body = new PageBody(StagedChunks.MaxChunkBytes, local.Time);
            var head = (await client.GetPageAsync(self, name, url, query, options: default, _timeout, body, stop)).Head;
            var isCompacted = head.Before is null && head.Revision >= claim.Revision;
            return head.Site.Name != name || isCompacted ? null : head.Before?.OnTimeline == claim;
        }
        catch (Exception)
        {
            // The link to that site reports why it does not respond.
            client.MarkFailed(url);
            return null;
        }
    }

    /// <summary>What the addresses of a site have said about one timeline. Its times are monotonic.</summary>
    private sealed class Inquiry(string name, ImmutableArray<Uri> urls, ulong timeline, long firstClaimedAt)
    {
        public ulong Timeline => timeline;

        public long FirstClaimedAt => firstClaimedAt;

        public long LastClaimedAt { get; set; }

        public long? AskedAt { get; set; }

        public bool HasEnded { get; set; }

        /// <summary>Whether the addresses have the claimed position; null until one has responded.</summary>
        public bool? IsSite { get; set; }

        public bool IsAbout(SiteRow site) => site.Name == name && site.Urls.SequenceEqual(urls);
    }
}
