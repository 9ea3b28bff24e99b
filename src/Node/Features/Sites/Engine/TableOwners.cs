using System.Collections.Concurrent;
using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Asks the site that owns a shared table whether this site knows all of the table's sites. Only the owner adds sites,
/// so after its confirmation a session need not wait for a site that the table does not list.
/// </summary>
internal sealed class TableOwners(LocalSite local, SiteClient client)
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(2);

    private readonly ConcurrentDictionary<string, Inquiry> _inquiries = new(StringComparer.Ordinal);

    /// <summary>Whether the owner has this definition's sites; false if it does not respond.</summary>
    /// <param name="since">The timestamp after which the owner must have been asked.</param>
    /// <exception cref="OperationCanceledException">The caller has given up.</exception>
    public async Task<bool> ConfirmsSitesAsync(
        string table,
        TableDefinition known,
        long since,
        CancellationToken cancellation
    )
    {
        OwnSite? self;
        SiteRow? owner;
        using (var rows = local.Store.Read())
        {
            self = OwnSite.Read(rows);
            owner = self is null ? null : SiteRow.Read(rows, KnownFailovers.Read(rows).OwnerOf(known, self.Name));
        }

        if (self is null || owner is null)
        {
            return false;
        }

        var inquiry = _inquiries.GetOrAdd(owner.Name, static _ => new Inquiry());
        using var turn = await inquiry.Turn.AcquireAsync(cancellation);
        if (inquiry.AskedAt <= since)
        {
            var now = local.Time.GetTimestamp();
            inquiry.Head = await AskAsync(self, owner, cancellation);
            inquiry.AskedAt = now;
        }

        // An owner that has failed over meanwhile no longer knows the sites.
        if (
            inquiry.Head is not { } head
            || head.Site.FirstId != owner.FirstId
            || new KnownFailovers(head.Failovers ?? [], []).Of(owner.Name) is not null
            || head.Tables.FirstOrDefault(each => each.Name == table) is not { } advertised
        )
        {
            return false;
        }

        try
        {
            var current = new RemoteDefinitions().Parse(advertised, self.Name, owner.Name);
            return current.Sharing.Edition == known.Sharing.Edition && current.Sites.SequenceEqual(known.Sites);
        }
        catch (LinkException)
        {
            return false;
        }
    }

    private async Task<PageHead?> AskAsync(OwnSite self, SiteRow owner, CancellationToken cancellation)
    {
        // With wait=0s, the responding node first confirms with its leader that it is up to date.
        var query = string.Create(CultureInfo.InvariantCulture, $"from={owner.Position + 1}&wait=0s");
        foreach (var url in client.AddressesOf(owner))
        {
            try
            {
                using var body = new PageBody(StagedChunks.MaxChunkBytes, local.Time);
                var page = await client.GetPageAsync(
                    self,
                    owner.Name,
                    url,
                    query,
                    options: default,
                    _timeout,
                    body,
                    cancellation
                );
                return page.Head;
            }
            catch (Exception)
            {
                // The link to that site reports why it does not respond.
                cancellation.ThrowIfCancellationRequested();
                client.MarkFailed(url);
            }
        }

        return null;
    }

    /// <summary>An owner's last response. One request at a time goes to it, however many sessions wait.</summary>
    private sealed class Inquiry
    {
        public AsyncLock Turn { get; } = new();

        public long AskedAt { get; set; } = long.MinValue;

        public PageHead? Head { get; set; }
    }
}
