namespace RaftCluster.Node.Replication.Sites;

/// <content>Requests pages, and checks that the expected site has responded, with a plausible clock.</content>
internal sealed partial class SiteLink
{
    /// <summary>
    /// The other site takes long to read a huge transaction, which looks like a timeout. So while attempts time out,
    /// each fifth one waits <see cref="LongTimeoutFactor"/> times as long.
    /// </summary>
    private const int AttemptsPerLongTimeout = 5;

    private const int LongTimeoutFactor = 10;
    private const int ClockOffsetSamples = 4;

    /// <summary>
    /// How long the other site may send nothing: the time for which it holds an idle request open, and a margin.
    /// </summary>
    private static readonly TimeSpan _idleTimeout = SiteClient.LongPollTime + TimeSpan.FromSeconds(4);

    private readonly Queue<TimeSpan> _clockOffsets = new();

    // Rises with each failure, so that the next attempt tries the site's next URL.
    private int _addressIndex;
    private int _timeoutsSinceSuccess;

    /// <summary>Requests a page of a table copy, which is short enough to be read at once.</summary>
    private async Task<SitePage> GetCompletePageAsync(OwnSite self, SiteRow site, string query, CancellationToken stop)
    {
        using var body = new PageBody(maxBytes: int.MaxValue, local.Time);
        return await GetPageAsync(self, site, query, body, stop);
    }

    /// <summary>Requests a page, and returns its head and first changes. The rest is read from the body.</summary>
    private async Task<SitePage> GetPageAsync(
        OwnSite self,
        SiteRow site,
        string query,
        PageBody body,
        CancellationToken stop
    )
    {
        var waitsLong = _timeoutsSinceSuccess % AttemptsPerLongTimeout == AttemptsPerLongTimeout - 1;
        var idleTimeout = waitsLong ? _idleTimeout * LongTimeoutFactor : _idleTimeout;
        var url = site.Urls[_addressIndex % site.Urls.Length];
        var page = await client.GetPageAsync(self, name, url, query, idleTimeout, body, stop);
        ThrowIfOtherCluster(site, page.Head);
        var ahead = TimeSpan.FromMicroseconds(page.Head.Clock - local.Now);
        RecordResponse(page.Head, ahead);
        return ahead <= IncomingChanges.MaxClockLead
            ? page
            : throw new LinkException(
                LinkReason.Clock,
                $"its clock is {(long)ahead.TotalSeconds} s ahead of this site's, "
                    + $"so its writes would win for as long: set the clocks"
            );
    }

    private void ThrowIfOtherCluster(SiteRow site, PageHead head)
    {
        if (head.Site.Name != name)
        {
            throw new LinkException(LinkReason.OtherSite, $"the cluster at its address is called {head.Site.Name}");
        }

        // A restore changes a site's id and keeps its lineage. Neither is known before the first response.
        var hasRespondedBefore = site.Id != 0;
        if (hasRespondedBefore && head.Site.Lineage != site.Lineage)
        {
            throw new LinkException(
                LinkReason.OtherSite,
                $"another cluster than before is called {name}. If it replaces a lost one, "
                    + $"run 'raftctl site remove {name}' and add it again; otherwise rename it"
            );
        }
    }

    private void RecordResponse(PageHead head, TimeSpan clockOffset)
    {
        // A slow response makes the remote clock look late, so the greatest of the last few offsets is reported.
        _clockOffsets.Enqueue(clockOffset);
        if (_clockOffsets.Count > ClockOffsetSamples)
        {
            _clockOffsets.Dequeue();
        }

        State = State with
        {
            LastResponseAt = local.Time.GetTimestamp(),
            Version = head.Version,
            ClockOffset = _clockOffsets.Max(),
            Confirmed = head.Confirmed,
            AdvertisedTables = head.Tables,
            // The time of its log never runs backwards, so it stays ahead after a fast clock was corrected.
            HistoryAhead = TimeSpan.FromMicroseconds(head.Time - head.Clock),
            MaxWeight = head.MaxWeight,
        };
    }
}
