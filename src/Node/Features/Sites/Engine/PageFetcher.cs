using RaftCluster.Node.Core.Identity;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Step 1 of <see cref="SiteLink"/>: fetches a page (one response) of a remote site's changes. A failure makes the next
/// attempt use the site's next URL, and repeated timeouts make it wait longer.
/// </summary>
internal sealed class PageFetcher(SiteClient client, HeadCheck heads, RevocationSync revocations, TimeProvider time)
{
    /// <summary>
    /// The remote site takes long to read a huge transaction, which looks like a timeout. So while attempts time out,
    /// each fifth one waits <see cref="LongTimeoutFactor"/> times as long: 6, 6, 6, 6 and then 60 seconds.
    /// </summary>
    private const int AttemptsPerLongTimeout = 5;

    private const int LongTimeoutFactor = 10;

    /// <summary>
    /// How long the remote site may send nothing: the duration of its long poll, and a margin.
    /// </summary>
    private static readonly TimeSpan _idleTimeout = SiteClient.LongPollTime + TimeSpan.FromSeconds(4);

    // Rises with each failure, so that the next attempt tries the site's next URL.
    private int _addressIndex;

    // How many attempts have timed out since the link last handled a page without an error.
    private int _timeoutsSinceSuccess;

    public void NoteSuccess() => _timeoutsSinceSuccess = 0;

    public void NoteFailure(Exception failed)
    {
        _addressIndex++;
        _timeoutsSinceSuccess += failed is OperationCanceledException ? 1 : 0;
    }

    /// <summary>Fetches a page of a table copy or a comparison, which is short enough to be read at once.</summary>
    public async Task<SitePage> GetCompletePageAsync(OwnSite self, SiteRow site, string query, CancellationToken stop)
    {
        using var body = new PageBody(maxBytes: int.MaxValue, time);
        return await GetPageAsync(self, site, query, options: default, body, stop);
    }

    /// <summary>
    /// Fetches a page, and returns its head and first changes. The rest is read from the body. The revocations that
    /// precede the page are applied by then.
    /// </summary>
    public async Task<SitePage> GetPageAsync(
        OwnSite self,
        SiteRow site,
        string query,
        PageOptions options,
        PageBody body,
        CancellationToken stop
    )
    {
        var waitsLong = (_timeoutsSinceSuccess + 1) % AttemptsPerLongTimeout == 0;
        var idleTimeout = waitsLong ? _idleTimeout * LongTimeoutFactor : _idleTimeout;
        var url = site.Urls[_addressIndex % site.Urls.Length];
        var page = await client.GetPageAsync(self, site.Name, url, query, options, idleTimeout, body, stop);
        await heads.VerifySenderAsync(self, site, page.Head, stop);
        await revocations.CatchUpAsync(page.Head, GetHeadAsync, stop);
        return page with { Changes = await body.ReadFirstAsync(stop) };

        async Task<PageHead> GetHeadAsync(string other)
        {
            using var unread = new PageBody(maxBytes: int.MaxValue, time);
            return (await client.GetPageAsync(self, site.Name, url, other, default, idleTimeout, unread, stop)).Head;
        }
    }
}
