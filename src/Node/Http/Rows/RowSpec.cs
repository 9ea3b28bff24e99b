using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http;

/// <summary>
/// Describes the requests for one row, for the OpenAPI document. The methods whose names end in <c>InTable</c> are for
/// the rows of any table, and the others for <c>/v1/kv/{key}</c>. In a response, the arguments after the body, such as
/// <c>ETag</c>, are its headers. For a table without a leader, <c>W</c> and <c>R</c> are the quorums of a write and a
/// read, and <c>N</c> is the number of replicas that the client expects.
/// </summary>
internal static class RowSpec
{
    public static readonly Parameter Key = InPath(
            "key",
            Text.AtLeast(1),
            $"1 to {FieldLimits.MaximumKeyLength:N0} bytes of UTF-8; in kv, any bytes that fit into the "
                + "URL. The key is the percent-decoded rest of the path, "
                + "taken from the request as it was sent. It may hold "
                + "slashes (%2F and / mean the same key) and dot segments (nothing is normalised); NUL can't be sent."
        )
        .SharedAs("Key");

    private static readonly Parameter _ttl = InQuery(
        "ttl",
        Period,
        "Attaches the row to a new lease of 100ms to 365d, whose id is in the response. Unless PUT "
            + "/v1/leases/{id} renews it, the row is removed after that time. The lease also ends with its last row."
    );

    private static readonly Parameter _newTtl = InQuery(
        "ttl",
        Text,
        "How long the row lives from now on, up to 365d, or never."
    );

    private static readonly Parameter _onLease = InQuery(
            "lease",
            Long,
            "Attaches the row to an existing lease, so it is removed when the lease ends. 404 lease-absent when "
                + $"there is no such lease; 409 lease-full when it has {LeaseRecord.MaximumRows:N0} rows already."
        )
        .Causing(LeaseAbsent, LeaseFull);

    private static readonly Parameter _import = InQuery(
        "import",
        Bool,
        "Marks the row as imported from an export. It may then have up to 5 MiB, whatever --max-value is, "
            + "and in a table whose keys are revisions it may have a past revision as its key."
    );

    private static readonly Parameter _tableTtl = _ttl with
    {
        Description =
            $"{_ttl.Description} In a leaderless table the row expires by itself, after up to 365d, or never.",
    };

    private static readonly Schema _posted = Named(
        "Posted",
        ObjectOf(
            Required("revision", Long),
            Required("version", Long),
            Required("key", Text),
            Optional("lease", Long),
            CommonSpec.Created,
            CommonSpec.Expires
        )
    );

    private static readonly Schema _step = Named(
        "RowStep",
        ObjectOf(
                Required("op", Words(LeaderlessDefinition.StepNames.Concat(PathPatchInput.StepNames))),
                Optional("path", ArrayOf(Any), "For set and remove: a column, then field names and array indexes."),
                Optional(
                    "checkCase",
                    ArrayOf(Number),
                    "Positions in path whose names must not exist in another letter case."
                ),
                Optional("requireParent", Bool, "Whether set fails instead of creating a missing or null parent."),
                Optional("column", Text, "For add, a sum column; for addElement and removeElement, a set column."),
                Optional("by", Number, "The amount that an add step adds; 1 by default."),
                Optional("value", Any, "The value to set, the element, or the object that patch merges into the row.")
            )
            .Closed()
    );

    // Kiota drops a choice that has neither members nor a name.
    private static readonly Schema _mergePatch = Named("MergePatch", AnyObject);

    public static EndpointSpec Get() =>
        new("getRow", "Reads one value.")
        {
            Parameters = [Key, CommonSpec.Revision, .. RequestHeaders.OfReads, .. RequestHeaders.Conditions],
            Responses =
            [
                new(
                    200,
                    "The value and its content type, as they were written (application/octet-stream "
                        + "if it had no type). Cross-site scripting is prevented by "
                        + "Content-Security-Policy: sandbox and X-Content-Type-Options: nosniff.",
                    // Kiota returns a body only if it knows one of its media types.
                    Body.Of(Any, "*/*").Or(Body.Of(Binary, "text/plain")),
                    ETag,
                    WriteCount,
                    OnLease,
                    TimeLeft
                ),
                CommonSpec.NotModified,
            ],
            Problems = [Absent],
        };

    public static EndpointSpec Put() =>
        new("putRow", "Writes one value.")
        {
            Parameters = [Key, .. RequestHeaders.Conditions, .. RequestHeaders.OfWrites, _ttl, _onLease, _import],
            Body = Body.Of(Any, "*/*") with
            {
                IsOptional = true,
                Description =
                    $"The value, as it is to be stored, "
                    + $"with its content type (at most {FieldLimits.MaximumContentTypeLength} bytes).",
            },
            Responses =
            [
                new(201, "The row was created.", Body.Json(CommonSpec.Written), ETag, WriteCount, Replayed),
                new(200, "The row was replaced.", Body.Json(CommonSpec.Written), ETag, WriteCount, Replayed),
                CommonSpec.Accepted,
            ],
            Problems = [NotSupported, DiskFull, QuotaExceeded],
        };

    public static EndpointSpec Touch() =>
        new("touchRow", "Changes when a row expires, without changing its value.")
        {
            Parameters =
            [
                Key,
                .. RequestHeaders.Conditions,
                .. RequestHeaders.OfWrites,
                _newTtl with
                {
                    IsRequired = true,
                },
            ],
            Responses =
            [
                new(
                    200,
                    "The expiry was changed, and the row was detached from its previous lease.",
                    Body.Json(CommonSpec.Written),
                    ETag,
                    WriteCount,
                    Replayed
                ),
                CommonSpec.Accepted,
            ],
            Problems = [Absent, NotSupported, DiskFull],
        };

    public static EndpointSpec Delete() =>
        new("deleteRow", "Removes one row.")
        {
            Parameters = [Key, .. RequestHeaders.Conditions, .. RequestHeaders.OfWrites],
            Responses =
            [
                new(200, "The row was removed.", Body.Json(CommonSpec.DeletedRow), Replayed),
                CommonSpec.Accepted,
            ],
            Problems = [Absent, NotSupported, DiskFull],
        };

    public static EndpointSpec GetInTable() =>
        new(
            "getTableRow",
            "Reads one row, formatted by its table's definition. A value of kv is returned as it was written."
        )
        {
            Parameters =
            [
                CommonSpec.TableName,
                Key,
                CommonSpec.Revision,
                .. RequestHeaders.OfReads,
                .. RequestHeaders.Conditions,
                RequestHeaders.R,
                RequestHeaders.Sloppy,
                InQuery(
                    "conflicts",
                    Bool,
                    "For a shared or leaderless table: shows all versions of the row, the newest "
                        + "first, with the context that a write must send to replace them."
                ),
                RequestHeaders.Site,
                CommonSpec.N,
            ],
            Responses =
            [
                new(
                    200,
                    "The row. With conflicts=true the object has context and versions instead, "
                        + "as an item of OpenConflicts has.",
                    Body.Json(AnyObject),
                    ETag,
                    WriteCount,
                    Context,
                    OpenVersions,
                    OnLease,
                    TimeLeft
                ),
                CommonSpec.NotModified,
            ],
            Problems = [TableAbsent, Absent],
        };

    public static EndpointSpec PostInTable() =>
        new("postTableRow", "Inserts a row under a generated key.")
        {
            Parameters =
            [
                CommonSpec.TableName,
                .. RequestHeaders.OfWrites,
                _tableTtl,
                _onLease,
                RequestHeaders.Site,
                RequestHeaders.W,
                RequestHeaders.Sloppy,
                CommonSpec.N,
            ],
            Body = Body.Json(AnyObject),
            Responses =
            [
                new(
                    201,
                    "The row was inserted under a generated key: the revision, or a UUID (version 7).",
                    Body.Json(_posted),
                    ETag,
                    WriteCount,
                    Location,
                    Replayed,
                    Copies,
                    Context
                ),
                AcceptedOr(_posted, Location),
            ],
            Problems = [TableAbsent, Conflict, DiskFull, QuotaExceeded, UniqueViolation],
        };

    public static EndpointSpec PutInTable() =>
        new("putTableRow", "Writes a complete row. The leader fills in the defaults.")
        {
            Description = "A column that is wrong, unknown or missing gets 400, and the error names it.",
            Parameters =
            [
                CommonSpec.TableName,
                Key,
                .. RequestHeaders.Conditions,
                .. RequestHeaders.OfWrites,
                _tableTtl,
                _onLease,
                RequestHeaders.W,
                RequestHeaders.Sloppy,
                RequestHeaders.Resolve,
                RequestHeaders.Site,
                CommonSpec.N,
                _import,
            ],
            Body = Body.Json(AnyObject),
            Responses =
            [
                new(
                    201,
                    "The row was created.",
                    Body.Json(CommonSpec.Written),
                    ETag,
                    WriteCount,
                    Replayed,
                    Copies,
                    Context
                ),
                new(
                    200,
                    "The row was replaced.",
                    Body.Json(CommonSpec.Written),
                    ETag,
                    WriteCount,
                    Replayed,
                    Copies,
                    Context,
                    OpenVersions
                ),
                AcceptedOr(CommonSpec.Written),
            ],
            Problems = [TableAbsent, Absent, Conflict, TableConflict, DiskFull, QuotaExceeded, UniqueViolation],
        };

    public static EndpointSpec PatchInTable() =>
        new("patchTableRow", "Merges JSON into a row (RFC 7396).")
        {
            Description =
                "The media type must be specified. A list of set and remove steps changes exactly the paths "
                + "that they name. A leaderless table that merges conflicts also accepts a list of the other "
                + "steps, which are applied together. A request without a body changes the row's expiry, except "
                + "in a shared table. Only a leaderless table accepts both a body and ttl.",
            Parameters =
            [
                CommonSpec.TableName,
                Key,
                .. RequestHeaders.Conditions,
                .. RequestHeaders.OfWrites,
                RequestHeaders.Site,
                _newTtl,
                RequestHeaders.W,
                RequestHeaders.Sloppy,
                CommonSpec.N,
            ],
            Body = Body.Of(AnyOf(_mergePatch, ArrayOf(_step)), JsonRequest.PatchTypes),
            Responses =
            [
                new(200, "The row was changed.", Body.Json(CommonSpec.Written), ETag, WriteCount, Replayed, Copies),
                new(201, "The steps created the row.", Body.Json(CommonSpec.Written), ETag, WriteCount, Copies),
                AcceptedOr(CommonSpec.Written),
            ],
            Problems =
            [
                TableAbsent,
                Absent,
                Conflict,
                ConflictOpen,
                DiskFull,
                QuotaExceeded,
                NotSupported,
                UniqueViolation,
            ],
        };

    public static EndpointSpec DeleteInTable() =>
        new("deleteTableRow", "Removes one row.")
        {
            Parameters =
            [
                CommonSpec.TableName,
                Key,
                .. RequestHeaders.Conditions,
                .. RequestHeaders.OfWrites,
                RequestHeaders.W,
                RequestHeaders.Sloppy,
                RequestHeaders.Resolve,
                RequestHeaders.Site,
                CommonSpec.N,
            ],
            Responses =
            [
                new(200, "The row was removed.", Body.Json(CommonSpec.DeletedTableRow), Replayed, Copies),
                AcceptedOr(CommonSpec.DeletedTableRow),
            ],
            Problems = [TableAbsent, Absent, TableConflict, DiskFull],
        };

    /// <summary>
    /// The response 202, which has two meanings: only the leader has the write so far, or a sloppy write has reached
    /// fewer replicas than its quorum.
    /// </summary>
    /// <param name="sloppy">The body in the second case.</param>
    /// <param name="headers">The endpoint's additional headers.</param>
    private static Response AcceptedOr(Schema sloppy, params Header[] headers) =>
        new(
            202,
            $"{CommonSpec.Accepted.Description} With Raft-Sloppy, fewer replicas have the write than were requested.",
            Body.Json(OneOf(CommonSpec.Acceptance, sloppy)),
            [.. CommonSpec.Accepted.Headers, ETag, WriteCount, Copies, StandIns, Context, .. headers]
        );
}
