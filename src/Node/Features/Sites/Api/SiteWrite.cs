using System.Collections.Immutable;
using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The write behind <c>raftctl site name</c> and <c>raftctl site add</c>. It gives this cluster its name among the
/// sites (clusters that share tables), or registers another site's addresses, from which the leader then pulls changes.
/// </summary>
/// <param name="urls">The HTTP APIs of its nodes; none for this cluster's own name.</param>
internal sealed class SiteWrite(string name, ImmutableArray<Uri> urls) : Write
{
    private const int MaxSites = 8;

    public override Plan Prepare(RequestContext request)
    {
        using var rows = request.ReadRows();
        var (localSite, others) = SiteRow.ReadAll(rows);
        var existingSite = others.FirstOrDefault(other => other.Name == name);
        if (urls.IsEmpty)
        {
            return existingSite is null
                ? NameLocalSite(request, rows, localSite, others)
                : Reject($"{name} is already the name of another site");
        }

        return localSite?.Name == name
            ? Reject($"{name} is this cluster's own name")
            : RegisterRemoteSite(localSite, existingSite, others.Length);
    }

    public override Result Conclude(RequestContext request, Outcome outcome)
    {
        if (outcome is Outcome.Transacted { Succeeded: false })
        {
            return new Result.Rejected(
                Conflict("this site has just found that it was rolled back: see 'raftctl site list'")
            );
        }

        if (outcome is not Outcome.Transacted { Results: [OperationResult.Written written, ..] } done)
        {
            throw Expect.Unhandled(outcome);
        }

        // Let the links see the change at once.
        request.Node.Get<SiteService>().Wake();
        return new Result.Written(done.Revision, written.Version);
    }

    private Plan NameLocalSite(
        RequestContext request,
        IRowReader rows,
        OwnSite? localSite,
        ImmutableArray<SiteRow> others
    )
    {
        // Other sites, and the definitions of shared tables, refer to this site by its name.
        if (localSite is not null && localSite.Name != name)
        {
            if (!others.IsEmpty || request.Node.Definitions.Shared(rows).Any())
            {
                return Reject(
                    $"this site is known to others as {localSite.Name}: unshare its tables and remove the other sites "
                        + "before you rename it"
                );
            }
        }

        // An operator also repeats the name to confirm that a restored or rolled-back cluster is this site. That
        // - resumes the suspended links, even if a merge may then discard local writes (HasStrandedWrites);
        // - dismisses the warnings about a rollback (SetBackTime), and about lost changes (GapTime, OverruledTime).
        var consensus = request.Node.Consensus;
        var now = SitePageBuilder.Now(consensus.Clock);
        var identity = SiteFormat
            .Adopt(OwnSite.For(name, request.Node.Options.ClusterId, localSite, namedTime: now))
            .WithFirstRun(consensus.LedTerm);
        var put = (identity with { SetBackTime = null, HasStrandedWrites = false }).ToPut();
        var resumed = others
            .Where(static other => other.IsSuspended || (other.GapTime ?? other.OverruledTime) is not null)
            .Select(static other => (other with { IsSuspended = false, GapTime = null, OverruledTime = null }).ToPut());

        // A rollback that is found meanwhile gives this site a new id, and the operator has not confirmed that one.
        var write = Transaction.Of([put, .. resumed]);
        return Propose(
            localSite?.Name == name ? IfOwn("id", Comparison.Equal, $"\"{SiteIds.Text(localSite.Id)}\"", write) : write
        );
    }

    private Plan RegisterRemoteSite(OwnSite? localSite, SiteRow? existingSite, int remoteSiteCount)
    {
        if (existingSite is null && remoteSiteCount >= MaxSites - 1)
        {
            return Reject($"at most {MaxSites} sites can be linked, including this one");
        }

        // The site's row also has the position up to which its changes were pulled. If that advances meanwhile, this
        // put sets it back, which is harmless: applying a change twice has no effect. The link stays suspended while a
        // merge could discard local writes (HasStrandedWrites), until an operator names this site again.
        var site = (existingSite ?? new SiteRow(urls, Position: 0, Copied: [], Format: SiteFormat.Current)) with
        {
            Name = name,
            Urls = urls,
            IsSuspended = localSite?.HasStrandedWrites == true,
        };

        // The put must not lift a suspension that is stored meanwhile.
        var write = Transaction.Of(site.ToPut());
        return Propose(site.IsSuspended ? write : IfOwn("hasStrandedWrites", Comparison.NotEqual, "true", write));
    }

    /// <summary>Adds a condition on one field of <see cref="OwnSite"/>, whose others may change at any time.</summary>
    private static Transaction IfOwn(string field, Comparison comparison, string json, Transaction write) =>
        write with
        {
            If =
            [
                Condition.OnColumn(
                    SystemTables.Sites,
                    OwnSite.Key.ToArray(),
                    field,
                    comparison,
                    Encoding.UTF8.GetBytes(json)
                ),
            ],
        };

    private static Plan Propose(Transaction transaction) => Plan.Propose(EntryCodec.EncodeTransaction(transaction));

    private static Plan Reject(string why) => Plan.Reject(Conflict(why));

    private static Problem Conflict(string why) => new(ProblemCode.Conflict, $"{why}; nothing was done");
}
