using RaftCluster.Node.Api;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.OpenApi;

/// <summary>
/// Describes the parameters, bodies and responses that several resources share, for the OpenAPI document.
/// </summary>
/// <remarks>
/// <c>SharedAs</c> and <c>Named</c> make an item a named component, which the endpoints refer to. <c>Causing</c> lists
/// the errors that a parameter can cause. The arguments after a response's body are its headers.
/// </remarks>
internal static class CommonSpec
{
    public const string Key64Text =
        "The key as base64 when it is not UTF-8, which only kv allows. key then has U+FFFD for the invalid bytes.";

    public const string IdText = $"id as a string. Present {WhenRounded}";

    private const string WhenRounded = "when it is above 2^53, which JavaScript rounds.";

    public static readonly string TtlRange =
        $"{Duration.Format(LeaseChecks.MinTtl)} to {Duration.Format(LeaseChecks.MaxTtl)}";

    public static readonly Parameter TableName = InPath(
            "table",
            Text,
            $"A letter or _, then at most {FieldLimits.MaximumTableLength - 1} letters, digits, _, . "
                + "or -. kv is built in; tables that begin with $ are read-only system tables."
        )
        .SharedAs("Table");

    public static readonly Parameter Revision = InQuery(
            "rev",
            Long.AtLeast(1),
            "Read as of this revision. A future revision gets 400 in a linearizable read, "
                + "and is otherwise waited for. A compacted one gets 410."
        )
        .Causing(Compacted)
        .SharedAs("Revision");

    public static readonly Parameter N = InQuery(
            "n",
            OneOf(Int.AtLeast(1), Words("all")),
            "For a leaderless table: how many replicas the client expects. A "
                + "value other than the number of voters is rejected."
        )
        .SharedAs("N");

    public static readonly Field Key64 = Optional("key64", Base64, Key64Text);

    public static readonly Field Created = Optional(
        "created",
        Long,
        "For a leaderless table: the revision that created the row."
    );

    public static readonly Field Expires = Optional(
        "expires",
        Timestamp,
        "For a leaderless table: when the row expires."
    );

    public static readonly Schema Written = Named(
        "Written",
        ObjectOf(
            Required("revision", Long),
            Required("version", Long),
            Optional("lease", Long, "The lease that the row is attached to, if the request specified one."),
            Optional(
                "sums",
                ArrayOf(Number),
                "For a PATCH with add steps: the value of each sum column after its step, as seen by this node."
            ),
            Created,
            Expires
        )
    );

    public static readonly Schema DeletedRow = Named(
        "DeletedRow",
        ObjectOf(Required("revision", Long), Required("deleted", Exactly(true)))
    );

    public static readonly Schema DeletedTableRow = Named(
        "DeletedTableRow",
        ObjectOf(
            Required("revision", Long),
            Required(
                "deleted",
                OneOf(Exactly(true), Exactly(false)),
                "False if a row of a leaderless table remains, because it has a "
                    + "write that Raft-Resolve does not cover."
            )
        )
    );

    public static readonly Schema Acceptance = Named(
        "Accepted",
        ObjectOf(Required("accepted", Exactly(true)), Required("index", Long), Required("term", Long))
    );

    public static readonly Response Accepted = new Response(
        202,
        "With Raft-Durability: leader, the write is on the leader's disk, and may still be lost.",
        Body.Json(Acceptance),
        LeaderOnly,
        PreferenceApplied
    ).SharedAs("Accepted");

    public static readonly Response NotModified = new Response(
        304,
        "Not modified: If-None-Match matches the row's ETag.",
        Body: null,
        ETag,
        WriteCount,
        OnLease,
        TimeLeft
    ).SharedAs("NotModified");

    public static readonly Response Redirect = new Response(
        307,
        "A redirect to the leader, because the request has Raft-Forward: never and this node is not the leader.",
        Body: null,
        Location
    ).SharedAs("Redirect");

    /// <summary>The member that repeats a large id as text.</summary>
    public static Field AsText(string name) =>
        Optional($"{name}Text", Text, $"{name} as a string. Present {WhenRounded}");
}
