using RaftCluster.Node.Api;
using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.Access;

/// <summary>
/// Describes, for the OpenAPI document, the rate limits of a token or a JWT, and the endpoint that reports the busiest
/// callers.
/// </summary>
internal static class LimitSpec
{
    private static readonly Schema _value = Int.Between(1, CallerLimits.MaxValue);

    public static Schema Limits { get; } =
        Named(
            "Limits",
            LimitsOf(_value)
                .Described("The caller's rate and concurrency limits on each node. An omitted field means no limit.")
        );

    public static Schema Without { get; } =
        ArrayOf(Words(Capabilities.Names)).Described("The parts of the API that the caller may not use.");

    /// <summary>The body of a change to <c>limits</c> and <c>without</c>.</summary>
    public static Schema Change { get; } =
        Named(
            "TokenChange",
            ObjectOf(
                    Optional(
                        "limits",
                        LimitsOf(_value.OrNull()).OrNull(),
                        "Merged into the current limits. A null field removes that limit, and "
                            + "null instead of the object removes all limits."
                    ),
                    Optional("without", Without.OrNull(), "Replaces the list of API parts that the caller may not use.")
                )
                .Closed()
        );

    public static EndpointSpec ListCallers() =>
        new("listCallers", $"The {CallerAccounts.MaxReported} callers that cause the most load on this node.")
        {
            Parameters = RequestHeaders.OfNode,
            Responses =
            [
                new(200, "The callers, with the busiest first.", Body.Json(ResponseJson.Default.CallerListBody)),
            ],
        };

    private static Schema LimitsOf(Schema value) =>
        ObjectOf(
                Optional(
                    "requests",
                    value,
                    "Requests per second. Each operation of a transaction or batch counts as one."
                ),
                Optional("writeBytes", value, "Bytes of request bodies and document updates per second."),
                Optional("readBytes", value, "Bytes of rows read per second, including rows that a filter drops."),
                Optional("open", value, "Concurrent requests, feeds, watches, lock waits and open documents.")
            )
            .Closed();
}
