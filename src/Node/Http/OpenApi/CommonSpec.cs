using RaftCluster.Node.Api;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.OpenApi;

/// <summary>Describes the parameters, bodies and responses that several resources share.</summary>
internal static class CommonSpec
{
    public const string Key64Text =
        "The key as base64 when it is no UTF-8: only kv has such rows. key has U+FFFD for what is no text then.";

    public const string IdText = $"The same as text, beside id, {WhenRounded}";

    private const string WhenRounded = "when it is above 2^53, which JavaScript rounds.";

    public static readonly string TtlRange =
        $"{Duration.Format(LeaseChecks.MinTtl)} to {Duration.Format(LeaseChecks.MaxTtl)}";

    public static readonly Parameter TableName = InPath(
            "table",
            Text,
            $"A letter or _, then at most {FieldLimits.MaximumTableLength - 1} letters, digits, _, . "
                + "or -. kv is built in; tables that begin with $ are the cluster's own, to be read alone."
        )
        .SharedAs("Table");

    public static readonly Parameter Revision = InQuery(
            "rev",
            Long.AtLeast(1),
            "Read as of this revision. One that has not happened is 400 (linearizable) or waited for; one that was compacted is 410."
        )
        .Causing(Compacted)
        .SharedAs("Revision");

    public static readonly Parameter N = InQuery(
            "n",
            OneOf(Int.AtLeast(1), Words("all")),
            "Of a table without a leader: how many replicas the client counts on. Any other number than that of the voters is rejected."
        )
        .SharedAs("N");

    public static readonly Field Key64 = Optional("key64", Base64, Key64Text);

    public static readonly Field Created = Optional(
        "created",
        Long,
        "Of a table without a leader: the revision that made the row."
    );

    public static readonly Field Expires = Optional(
        "expires",
        Timestamp,
        "Of a table without a leader: the end of the ttl."
    );

    public static readonly Schema Written = Named(
        "Written",
        ObjectOf(
            Required("revision", Long),
            Required("version", Long),
            Optional("lease", Long, "The lease the row is on, when the request requested one."),
            Optional(
                "sums",
                ArrayOf(Number),
                "Of steps that add: each sum with its step, as far as the node knows it."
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
                "False when a row without a leader stays with a write that Raft-Resolve does not show."
            )
        )
    );

    public static readonly Schema Acceptance = Named(
        "Accepted",
        ObjectOf(Required("accepted", Exactly(true)), Required("index", Long), Required("term", Long))
    );

    public static readonly Response Accepted = new Response(
        202,
        "Raft-Durability: leader. On the leader's disk; it may yet be lost.",
        Body.Json(Acceptance),
        LeaderOnly,
        PreferenceApplied
    ).SharedAs("Accepted");

    public static readonly Response NotModified = new Response(
        304,
        "If-None-Match names the row's ETag.",
        null,
        ETag,
        WriteCount,
        OnLease,
        TimeLeft
    ).SharedAs("NotModified");

    public static readonly Response Redirect = new Response(
        307,
        "Raft-Forward: never, and another node leads.",
        null,
        Location
    ).SharedAs("Redirect");

    /// <summary>The member that repeats a large id as text.</summary>
    public static Field AsText(string name) =>
        Optional($"{name}Text", Text, $"The same as text, beside {name}, {WhenRounded}");
}
