using RaftCluster.Node.Api;
using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.Access;

/// <summary>Describes the limits of callers.</summary>
internal static class LimitSpec
{
    private static readonly Schema _value = Int.Between(1, CallerLimits.MaxValue);

    /// <summary>The member <c>limits</c>.</summary>
    public static Schema Limits { get; } =
        Named("Limits", LimitsOf(_value).Described("What a caller may use of each node. Absent means no limit."));

    /// <summary>The member <c>without</c>.</summary>
    public static Schema Without { get; } =
        ArrayOf(Words(Capabilities.Names)).Described("Parts of the API that are taken away from the caller.");

    private static Schema LimitsOf(Schema value) =>
        ObjectOf(
                Optional("requests", value, "Requests a second. Each operation of a transaction or batch is one."),
                Optional("writeBytes", value, "Bytes of request bodies and of documents' updates, a second."),
                Optional("readBytes", value, "Bytes of rows that are read, a second, also those that a filter drops."),
                Optional("open", value, "Requests, feeds, watches, waits for locks and documents, at a time.")
            )
            .Closed();
}
