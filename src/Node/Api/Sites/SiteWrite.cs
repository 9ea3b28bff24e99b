using System.Collections.Immutable;
using RaftCluster.Node.Replication.Sites;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>The write that gives this cluster its site name, or registers another site's addresses.</summary>
/// <param name="name">The site.</param>
/// <param name="urls">The HTTP APIs of its nodes; none for this cluster's own name.</param>
internal sealed class SiteWrite(string name, ImmutableArray<Uri> urls) : Write
{
    private const int MaxSites = 8;

    /// <inheritdoc/>
    public override Plan Prepare(RequestContext request)
    {
        using var rows = request.Node.Store.Read();
        var (localSite, others) = SiteRow.ReadAll(rows);
        var known = others.FirstOrDefault(other => other.Name == name);
        // A name can't belong to both this cluster and another site.
        var isNameTaken = urls.IsEmpty ? known is not null : localSite?.Name == name;
        if (isNameTaken)
        {
            return Plan.Reject(
                new Problem(
                    ProblemCode.Conflict,
                    urls.IsEmpty
                        ? $"{name} is another site already; nothing was done"
                        : $"{name} is this cluster's own name; nothing was done"
                )
            );
        }

        var renamesThisSite = urls.IsEmpty && localSite is not null && localSite.Name != name;
        if (renamesThisSite && (!others.IsEmpty || SitePageBuilder.SharedTables(rows, request.Node.Definitions).Any()))
        {
            return Plan.Reject(
                new Problem(
                    ProblemCode.Conflict,
                    $"this site is known to others as {localSite!.Name}: "
                        + $"unshare its tables and remove them first; nothing was done"
                )
            );
        }

        if (!urls.IsEmpty && known is null && others.Length >= MaxSites - 1)
        {
            return Plan.Reject(
                new Problem(
                    ProblemCode.Conflict,
                    $"at most {MaxSites} sites are linked, this one among them; nothing was done"
                )
            );
        }

        // The link may advance its position meanwhile. Rolling that back is harmless: applying a change twice has no
        // effect.
        var put = urls.IsEmpty
            ? (OwnSite.For(name, request.Node.Options.ClusterId, localSite) with { SetBackTime = null }).ToPut()
            : ((known ?? new SiteRow(urls, 0, [])) with { Name = name, Urls = urls, IsSuspended = false }).ToPut();
        // Naming a restored cluster confirms that it is that site, so its links resume. It also clears old warnings.
        var resumed = others
            .Where(other => urls.IsEmpty && (other.IsSuspended || other.GapTime is not null))
            .Select(static other => (other with { IsSuspended = false, GapTime = null }).ToPut());
        return Plan.Propose(
            EntryCodec.EncodeTransactionWithFormat(EntryFormats.OfSharedTables, Transaction.Of([put, .. resumed]))
        );
    }

    /// <inheritdoc/>
    public override Result Conclude(RequestContext request, Outcome outcome)
    {
        if (outcome is not Outcome.Transacted { Results: [OperationResult.Written written, ..] } done)
        {
            throw new InvariantException($"no answer for {outcome}");
        }

        request.Node.Sites?.Wake();
        return new Result.Written(done.Revision, written.Version);
    }
}
