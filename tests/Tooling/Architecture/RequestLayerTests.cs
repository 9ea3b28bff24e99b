using System.Text.RegularExpressions;

namespace RaftCluster.Tests.Architecture;

/// <summary>The logic of requests is in <c>src/Node/Api</c>.</summary>
public sealed class RequestLayerTests
{
    [Theory]
    [InlineData(@"\b[sS]tore\.Read\b")]
    [InlineData(@"\b[aA]pi\.(Definitions|Gate|Leases|Locks)\b")]
    [InlineData(@"\b[cC]onsensus\.\w+Async\b")]
    [InlineData(@"\bLeaderless[!?]?\.Tables\b|\bGet<LeaderlessNode>")]
    [InlineData(@"\b(RangeRemoval|LeaseScopes\.MayUse|new Subscriber|[hH]ub\.(Join|Part))\b")]
    public void Protocols_reach_rows_and_agreement_only_through_Api(string use)
    {
        var sources = Repository
            .Sources("src/Node")
            .Where(source => Regex.IsMatch(source.Path, "/(Http|Etcd)/"))
            // A collector of metrics serves no request for rows.
            .Where(source => !source.Path.EndsWith("/EtcdSeriesCollector.cs", StringComparison.Ordinal))
            .ToList();

        Assert.NotEmpty(sources);
        Assert.Empty(sources.Where(source => Regex.IsMatch(source.Code, use)).Select(source => source.Path));
    }

    /// <summary>Any other view would let a caller read rows without being charged.</summary>
    [Fact]
    public void Requests_take_their_views_by_ReadRows()
    {
        var sources = Repository
            .Sources("src/Node")
            .Where(source =>
                Regex.IsMatch(source.Code, @"(request|call)\.(Node|Api)\.Store\.Read\b")
                || (Regex.IsMatch(source.Path, "/Etcd/Rows/") && Regex.IsMatch(source.Code, @"(reads|session)\.Read\("))
            );

        Assert.Empty(sources.Select(source => source.Path));
    }
}
