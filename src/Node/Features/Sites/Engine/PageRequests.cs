using RaftCluster.Node.Core.Identity;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Step 1 of <see cref="SiteLink"/>, which pulls another site's changes: sends a request, and chooses its address and
/// timeout. It rejects a page (response) from an unexpected cluster, whose rows would otherwise be merged here. It also
/// rejects one from a site whose clock is far ahead, whose writes would otherwise win all conflicts.
/// </summary>
internal sealed class PageRequests(string name, LocalSite local, SiteClient client, LinkStatus status)
{
    /// <summary>
    /// The other site takes long to read a huge transaction, which looks like a timeout. So while attempts time out,
    /// each fifth one waits <see cref="LongTimeoutFactor"/> times as long: 6, 6, 6, 6 and then 60 seconds.
    /// </summary>
    private const int AttemptsPerLongTimeout = 5;

    private const int LongTimeoutFactor = 10;

    /// <summary>
    /// How long the other site may send nothing: the time for which it holds an idle request open, and a margin.
    /// </summary>
    private static readonly TimeSpan _idleTimeout = SiteClient.LongPollTime + TimeSpan.FromSeconds(4);

    // Rises with each failure, so that the next attempt tries the site's next URL.
    private int _addressIndex;

    // How many attempts have timed out since the link last handled a page without an error.
    private int _timeoutsSinceSuccess;

    public void NoteSuccess() => _timeoutsSinceSuccess = 0;

    /// <summary>The retry uses the site's next address, and after some timeouts it waits longer.</summary>
    public void NoteFailure(Exception failed)
    {
        _addressIndex++;
        _timeoutsSinceSuccess += failed is OperationCanceledException ? 1 : 0;
    }

    /// <summary>Requests a page of a table copy or a comparison, which is short enough to be read at once.</summary>
    public async Task<SitePage> GetCompletePageAsync(OwnSite self, SiteRow site, string query, CancellationToken stop)
    {
        using var body = new PageBody(maxBytes: int.MaxValue, local.Time);
        return await GetPageAsync(self, site, query, options: default, body, stop);
    }

    /// <summary>Requests a page, and returns its head and first changes. The rest is read from the body.</summary>
    public async Task<SitePage> GetPageAsync(
        OwnSite self,
        SiteRow site,
        string query,
        PageOptions options,
        PageBody body,
        CancellationToken stop
    )
    {
        var attempt = _timeoutsSinceSuccess + 1;
        var waitsLong = attempt % AttemptsPerLongTimeout == 0;
        var idleTimeout = waitsLong ? _idleTimeout * LongTimeoutFactor : _idleTimeout;
        var url = site.Urls[_addressIndex % site.Urls.Length];
        var page = await client.GetPageAsync(self, name, url, query, options, idleTimeout, body, stop);
        ThrowIfOtherCluster(site, page.Head);
        var ahead = TimeSpan.FromMicroseconds(page.Head.Clock - local.Now);
        // These come first, because they hold even if the page is rejected.
        await WriteFence.ApplyAsync(local, self.Name, site, page.Head, stop);
        status.NoteResponse(page.Head, ahead);
        status.NoteMissing(site, page.Head);
        // The write with the later time wins a conflict, so a site whose clock is more than a minute ahead is rejected.
        return ahead <= IncomingChanges.MaxClockLead
            ? page with
            {
                Changes = await body.ReadFirstAsync(stop),
            }
            : throw new LinkException(
                LinkReason.Clock,
                $"the remote site's clock is {(long)ahead.TotalSeconds} s ahead of this site's, so its writes would "
                    + "win conflicts for that long: synchronize the clocks"
            );
    }

    private void ThrowIfOtherCluster(SiteRow site, PageHead head)
    {
        if (head.Site.Name != name)
        {
            throw new LinkException(
                LinkReason.OtherSite,
                $"the cluster at the remote site's address is called {head.Site.Name}"
            );
        }

        // A restore changes a site's id and keeps its first id, so another first id means another cluster. The site's
        // row has 0 for both until the link has stored the first response.
        var hasRespondedBefore = site.Id != 0;
        if (hasRespondedBefore && head.Site.FirstId != site.FirstId)
        {
            throw new LinkException(
                LinkReason.OtherSite,
                $"a different cluster now uses the site name {name}. If it replaces a lost one, run 'raftctl site "
                    + $"remove {name}' and add it again; otherwise rename it"
            );
        }
    }
}
