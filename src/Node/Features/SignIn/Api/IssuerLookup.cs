using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>Reads an issuer: an identity provider whose JWTs the cluster accepts.</summary>
internal sealed class IssuerLookup(string name) : Lookup
{
    protected override Result Find(RequestContext request, IRowReader view, long revision) =>
        view.Get(SystemTables.Issuers, Encoding.UTF8.GetBytes(name), revision) is { } row
            ? new IssuerFound(revision, Issuer.Read(row))
            : new Result.Rejected(Issuer.Absent(name) with { Revision = revision });
}

internal sealed class IssuerListing : Lookup
{
    protected override Result Find(RequestContext request, IRowReader view, long revision) =>
        new IssuersListed(revision, [.. view.Range(SystemTables.Issuers, KeyRange.All, revision).Select(Issuer.Read)]);
}
