using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.Sites;

/// <summary>Describes <c>/v1/sites</c>.</summary>
internal static class SiteSpec
{
    private static readonly Parameter _name = InPath("name", Identifier, "The name of the other cluster.");

    private static readonly Schema _newSite = Named(
        "NewSite",
        OneOf(
            ObjectOf(Required("urls", ArrayOf(Url).Between(1, SitePut.MaxUrls), "The HTTP APIs of its nodes."))
                .Closed(),
            ObjectOf(Required("own", Exactly(true), "This cluster is called so.")).Closed(),
            ObjectOf(Required("join", Text, "This table of this cluster may join that of the other sites.")).Closed()
        )
    );

    public static EndpointSpec List() =>
        new("listSites", "The clusters that share tables with this one, and the progress of each link.")
        {
            HeadId = "headListSites",
            Parameters = [RequestHeaders.Wait, RequestHeaders.Forward, RequestHeaders.Session],
            Responses = [new(200, "The sites, by name.", Body.Json(ResponseJson.Default.SitesBody))],
        };

    public static EndpointSpec Put() =>
        new("putSite", "Says where another cluster is, or what this one is called among them.")
        {
            Parameters = [_name, .. RequestHeaders.OfWrites],
            Body = Body.Json(_newSite),
            Responses =
            [
                new(201, "The name is new.", Body.Json(CommonSpec.Written), ETag, WriteCount, Replayed),
                new(200, "It is as the request says.", Body.Json(CommonSpec.Written), ETag, WriteCount, Replayed),
                CommonSpec.Accepted,
            ],
            Problems = [Conflict, NotSupported, DiskFull],
        };

    public static EndpointSpec Delete() =>
        new("deleteSite", "Forgets another cluster: nothing more comes from there.")
        {
            Description = "The tables stay as they are.",
            Parameters = [_name, .. RequestHeaders.OfWrites],
            Responses = [new(200, "It is forgotten.", Body.Json(CommonSpec.DeletedRow), Replayed), CommonSpec.Accepted],
            Problems = [Absent, NotSupported, DiskFull],
        };

    public static EndpointSpec Compare() =>
        new("compareSite", "Has this cluster and another one compare their shared rows, and repair them.")
        {
            Description = "The response comes at once. The comparison has ended when both sites show its round.",
            Parameters = [_name, RequestHeaders.Wait, RequestHeaders.Forward, RequestHeaders.Session],
            Responses = [new(200, "The sites, with the round that begins.", Body.Json(ResponseJson.Default.SitesBody))],
            Problems = [Absent],
        };

    public static EndpointSpec Follow() =>
        new("followSite", "Sends the changes of shared tables that the cluster of this name does not have yet.")
        {
            Description = "Clusters call this on each other.",
            Parameters =
            [
                _name,
                InQuery(
                    "from",
                    Long.AtLeast(1),
                    "The first revision; the node waits for it as long as Raft-Wait says."
                ),
                InQuery("copy", Text, "A shared table to read page by page instead."),
                InQuery("at", Long.AtLeast(1), "With copy: the revision at which the table is read."),
                InQuery("after", Text, "With copy: the position at which the page before ended, in base64."),
                InQuery("digest", Bool, "With copy: a hash of the page's rows is sent in their place."),
                InQuery("id", Text, "The id of the calling site: 16 hexadecimal digits."),
                InQuery("lineage", Text, "Its first id, which a restore keeps."),
                RequestHeaders.Wait,
                RequestHeaders.Session,
            ],
            Responses =
            [
                new(
                    200,
                    "Transactions, or a page of a table.",
                    Body.Of(Binary, "application/vnd.raftcluster.site-changes")
                ),
            ],
            Problems = [TableAbsent, Conflict, NotCaughtUp],
        };
}
