using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The OpenAPI description of <c>/v1/sites</c>. A site is a cluster that shares tables with this one.
/// </summary>
internal static class SiteSpec
{
    private static readonly Parameter _name = InPath(
        "name",
        Identifier,
        "The name of the other cluster. With `own` or `join`, it is this cluster's name."
    );

    /// <summary>
    /// The body of a PUT has one of three forms. Each is closed, which means that it allows no other members.
    /// </summary>
    private static readonly Schema _newSite = Named(
        "NewSite",
        OneOf(
            ObjectOf(
                    Required(
                        "urls",
                        ArrayOf(Url).Between(1, SitePut.MaxUrls),
                        "The URLs of the HTTP APIs of the site's nodes."
                    )
                )
                .Closed(),
            ObjectOf(Required("own", Exactly(true), "Makes the name in the path this cluster's own site name."))
                .Closed(),
            ObjectOf(
                    Required(
                        "join",
                        Text,
                        "Permits this local table to be merged with the other sites' table of that name."
                    )
                )
                .Closed()
        )
    );

    public static EndpointSpec List() =>
        new("listSites", "The clusters that share tables with this one, and the progress of each link.")
        {
            HeadId = "headListSites",
            Parameters = [RequestHeaders.Wait, RequestHeaders.Forward, RequestHeaders.Session],
            Responses = [new(200, "The sites, by name.", Body.Json(SiteResponseJson.Default.SitesBody))],
        };

    public static EndpointSpec Put() =>
        new("putSite", "Sets another site's addresses, or this cluster's own site name.")
        {
            Parameters = [_name, .. RequestHeaders.OfWrites],
            Body = Body.Json(_newSite),
            Responses =
            [
                new(201, "The site was added.", Body.Json(CommonSpec.Written), ETag, WriteCount, Replayed),
                new(200, "The site was updated.", Body.Json(CommonSpec.Written), ETag, WriteCount, Replayed),
                CommonSpec.Accepted,
            ],
            Problems = [Conflict, NotSupported, DiskFull],
        };

    public static EndpointSpec Delete() =>
        new("deleteSite", "Removes another site, and stops replicating from it.")
        {
            Description = "The tables stay as they are.",
            Parameters = [_name, .. RequestHeaders.OfWrites],
            Responses =
            [
                new(200, "The site was removed.", Body.Json(CommonSpec.DeletedRow), Replayed),
                CommonSpec.Accepted,
            ],
            Problems = [Absent, NotSupported, DiskFull],
        };

    public static EndpointSpec Compare() =>
        new("compareSite", "Starts a comparison of the rows shared with a site, which repairs differences.")
        {
            Description =
                "The request returns immediately. The comparison has ended when both sites report a result for its "
                + "round number.",
            Parameters = [_name, RequestHeaders.Wait, RequestHeaders.Forward, RequestHeaders.Session],
            Responses =
            [
                new(200, "The sites, with the new round number.", Body.Json(SiteResponseJson.Default.SitesBody)),
            ],
            Problems = [Absent],
        };

    public static EndpointSpec Resume() =>
        new("resumeSite", "Lets this site write the rows whose home it is, without waiting for the other sites.")
        {
            Description =
                "It applies to all tables, and moves no home. If another site has taken over, or has writes that "
                + "this one has lost, a key can be granted twice.",
            Parameters =
            [
                InPath("name", Identifier, "This cluster's own site name."),
                RequestHeaders.Wait,
                RequestHeaders.Forward,
                RequestHeaders.Session,
            ],
            Responses = [new(200, "The sites afterwards.", Body.Json(SiteResponseJson.Default.SitesBody))],
            Problems = [Conflict, CommitTimeout],
        };

    public static EndpointSpec FailOver() =>
        new(
            "failOverSite",
            "Fails a site over to this one: it becomes a standby, and this site takes over writing its rows and "
                + "owning its table definitions."
        )
        {
            Description =
                "The request returns immediately. This site serves writes once the list of sites shows the phase "
                + "`standby`.",
            Parameters =
            [
                _name,
                InQuery("force", Bool, "Takes over without waiting for that site's last writes."),
                .. RequestHeaders.OfWrites,
            ],
            Responses =
            [
                new(200, "The failover has begun.", Body.Json(CommonSpec.Written), ETag, WriteCount, Replayed),
                CommonSpec.Accepted,
            ],
            Problems = [Absent, Conflict, NotSupported, DiskFull],
        };

    public static EndpointSpec FailBack() =>
        new(
            "failBackSite",
            "Fails back to a standby site: once it has caught up, it again writes its rows and owns its table "
                + "definitions."
        )
        {
            Description =
                "The request returns immediately. That site serves writes once its failover has left the list of "
                + "sites.",
            Parameters = [_name, .. RequestHeaders.OfWrites],
            Responses =
            [
                new(200, "The failback has begun.", Body.Json(CommonSpec.Written), ETag, WriteCount, Replayed),
                CommonSpec.Accepted,
            ],
            Problems = [Absent, Conflict, NotSupported, DiskFull],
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
                InQuery("copy", Text, "A shared table to read page by page instead, or $revoked for revocations."),
                InQuery("at", Long.AtLeast(1), "With copy: the revision at which the table is read."),
                InQuery("after", Text, "With copy: the position at which the previous page ended, in base64."),
                InQuery("digest", Bool, "With copy: a hash of the page's rows is sent in their place."),
                InQuery("id", Text, "The id of the calling site: 16 hexadecimal digits."),
                InQuery("lineage", Text, "The calling site's original id, which a restore keeps."),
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
