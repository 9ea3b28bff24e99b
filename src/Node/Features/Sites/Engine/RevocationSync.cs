using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Carries each <see cref="RevocationNotice"/> over a link. A page's head says when its site last stored one. If that
/// is news, the link fetches and applies the notices before it uses the page, so no row overtakes a revocation. Notices
/// are read from the current rows, so they arrive after any outage, however much history was compacted.
/// </summary>
internal sealed partial class RevocationSync(LocalSite local, ILogger log)
{
    /// <summary>Few enough for one transaction.</summary>
    private const int MaxPerPage = 500;

    /// <summary>Leaves space to count on from any accepted <see cref="RevocationNotice.At"/>.</summary>
    private const long MaxAt = long.MaxValue / 2;

    // Up to which revision of the other site the notices are applied. That site may reuse revisions after a start on
    // older data, so this counts only for one id and run.
    private (ulong Id, ulong? Run, long Revision) _applied;

    /// <summary>On the sender: adds to a head a page of the notices that were stored from a revision on.</summary>
    /// <param name="start">The id at which the page begins, in UTF-8; empty for the first page.</param>
    public static SitePage ReadPage(IRowReader rows, PageHead head, long from, byte[] start)
    {
        var issuers = ReadIssuers(rows).ConvertAll(IssuerRow.Of);
        var (notices, bytes, scanned) = (new List<RevocationNotice>(), 0, 0);
        byte[]? next = null;
        foreach (var row in RevocationNotice.RowsFrom(rows, Encoding.UTF8.GetString(start)))
        {
            if (
                notices.Count == MaxPerPage
                || bytes >= SitePageBuilder.MaxBytes
                || ++scanned > SitePageBuilder.MaxScanned
            )
            {
                next = Encoding.UTF8.GetBytes(RevocationNotice.Read(row).Id);
                break;
            }

            // An issuer or a subject that is admitted here again must not be shut out at a site that joins later.
            if (
                row.Revision >= from
                && RevocationNotice.Read(row) is var notice
                && !issuers.Exists(issuer => issuer.Id == notice.Id || issuer.Lacks(notice))
            )
            {
                notices.Add(notice);
                bytes += row.Value.Length;
            }
        }

        return new SitePage(head with { Notices = notices.ToImmutableArray(), After = next }, Changes: default);
    }

    /// <summary>Applies the notices that the other site had when it wrote a head.</summary>
    /// <param name="fetch">Requests another head from that site, by a query string.</param>
    /// <exception cref="LinkException">Some are not applied, so the link must not use the head's page.</exception>
    public async Task CatchUpAsync(PageHead head, Func<string, Task<PageHead>> fetch, CancellationToken stop)
    {
        var site = head.Site;
        var known = _applied.Id == site.Id && _applied.Run == site.Run ? _applied.Revision : 0;
        if (head.Revoked <= known)
        {
            return;
        }

        string? fullIssuer = null;
        for (byte[]? start = []; start is not null; )
        {
            var after = Uri.EscapeDataString(Convert.ToBase64String(start));
            var page = await fetch(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"copy={SystemTables.Revoked}&from={known + 1}&at={head.Revoked}&after={after}"
                )
            );
            if (
                page.Site.Id != site.Id
                || page.Notices is not { Length: <= MaxPerPage } notices
                || !notices.All(IsValid)
            )
            {
                throw new LinkException(LinkReason.Malformed, "the remote site's list of revocations is not valid");
            }

            fullIssuer = await ApplyAsync(site.Name, notices, stop) ?? fullIssuer;
            start = page.After;
        }

        if (fullIssuer is not null)
        {
            throw new LinkException(
                LinkReason.Here,
                $"the remote site has denied more subjects of the issuer {fullIssuer}, and its list deny here can't "
                    + $"have more than {IssuerRow.MaxDenied}: remove the subjects whose JWTs have expired"
            );
        }

        _applied = (site.Id, site.Run, head.Revoked);
    }

    private static bool IsValid(RevocationNotice? notice) =>
        notice is { Id.Length: 64, At: > 0 and <= MaxAt } && notice.Id.All(char.IsAsciiHexDigitLower);

    private static List<Row> ReadIssuers(IRowReader rows) =>
        [.. rows.Range(SystemTables.Issuers, KeyRange.All, rows.Position.Revision)];

    /// <summary>A change of a row that is made only if no administrator has changed the row meanwhile.</summary>
    private static Transaction IfUnchanged(string table, Row row, params Operation[] operations) =>
        new(
            Requires: [],
            If:
            [
                Condition.OnNumber(table, row.Key.ToArray(), ConditionSubject.Revision, Comparison.Equal, row.Revision),
            ],
            Then: [.. operations],
            Else: []
        );

    /// <summary>The notices are stored last, so that a failure in between has them applied again.</summary>
    /// <returns>The name of an issuer whose list has no space for its denied subjects; null for none.</returns>
    private async Task<string?> ApplyAsync(
        string site,
        ImmutableArray<RevocationNotice> notices,
        CancellationToken stop
    )
    {
        var now = local.Consensus.Clock.GetUtcNow();
        List<RevocationNotice> news;
        List<(Transaction Change, string What)> changes = [];
        string? fullIssuer = null;
        using (var rows = local.Store.Read())
        {
            // An expired notice may have been removed here, after it was applied.
            news =
            [
                .. notices.Where(one =>
                    (one.Expires is null || one.Expires > now)
                    && one.At > (RevocationNotice.Find(rows, one.Id)?.At ?? 0)
                ),
            ];
            var removed = news.Where(static one => one.Subject is null).Select(static one => one.Id).ToHashSet();
            foreach (
                var row in removed.Count > 0
                    ? rows.Range(SystemTables.Tokens, KeyRange.All, rows.Position.Revision)
                    : []
            )
            {
                var name = Encoding.UTF8.GetString(row.Key.Span);
                if (removed.Contains(local.NoticeIdOf(name, row.Value)))
                {
                    changes.Add((Removal(SystemTables.Tokens, name, row), $"the token {name}"));
                }
            }

            foreach (var row in ReadIssuers(rows))
            {
                var issuer = IssuerRow.Of(row);
                var denied = news.Where(issuer.Lacks).Select(static one => one.Subject!).ToList();
                if (removed.Contains(issuer.Id))
                {
                    changes.Add((Removal(SystemTables.Issuers, issuer.Name, row), $"the issuer {issuer.Name}"));
                }
                else if (issuer.Denied.Count + denied.Count > IssuerRow.MaxDenied)
                {
                    fullIssuer = issuer.Name;
                    news.RemoveAll(issuer.Lacks);
                }
                else if (denied.Count > 0)
                {
                    var value = IssuerRow.WithDenied(row.Value, issuer.Denied.Concat(denied));
                    var put = new Operation.Put(
                        SystemTables.Issuers,
                        row.Key.ToArray(),
                        value,
                        SystemTables.ContentType
                    );
                    changes.Add((IfUnchanged(SystemTables.Issuers, row, put), $"subjects of the issuer {issuer.Name}"));
                }
            }
        }

        foreach (var (change, what) in changes)
        {
            _ = await local.ProposeAsync(change, stop);
            LogRevoked(log, what, site);
        }

        if (news.Count > 0)
        {
            _ = await local.ProposeAsync(
                Transaction.Of([.. RevocationNotice.Store(news.ConvertAll(static one => one with { IsHeard = true }))]),
                stop
            );
        }

        return fullIssuer;

        Transaction Removal(string table, string name, Row row) =>
            IfUnchanged(
                table,
                row,
                new Operation.Delete(table, row.Key.ToArray()),
                RevocationNotice.RecordRemoval(table, name, now)
            );
    }

    [LoggerMessage(2304, LogLevel.Information, "revoked {What}, as the link to the site {Site} has reported")]
    private static partial void LogRevoked(ILogger log, string what, string site);
}
