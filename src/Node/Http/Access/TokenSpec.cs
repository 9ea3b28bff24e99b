using RaftCluster.Node.Api;
using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.Access;

/// <summary>Describes <c>/v1/tokens</c> and <c>/v1/enable</c> for the OpenAPI document.</summary>
internal static class TokenSpec
{
    private static readonly Schema _role = Words(Rights.Names)
        .Described(
            "monitor sees the cluster's status, read also reads rows, write also writes them, and admin may "
                + "do everything. site gives access only to the tables that are shared with the site that the token "
                + "is named after. replica only lets read replicas join and leave."
        );

    private static readonly Schema _scopes = ArrayOf(Text)
        .Described(
            "The rows that the token is limited to: orders for a table, kv/app/ for keys with this "
                + "prefix, $locks/app/ for locks. If absent, the token covers all rows."
        );

    private static readonly Parameter _name = InPath(
        "name",
        Text.Matching("^[A-Za-z0-9_.:@-]{1,64}$"),
        "The token's name."
    );

    private static readonly Schema _token = Named(
        "Token",
        ObjectOf(
                Required("name", Text),
                Required("role", _role),
                Optional("on", _scopes),
                Optional("expires", Timestamp, "When the token expires. Absent if it never expires."),
                Optional("limits", LimitSpec.Limits),
                Optional("without", LimitSpec.Without),
                Optional(
                    "roles",
                    ArrayOf(Text),
                    "The roles with key ranges that were granted through the etcd API. "
                        + "They add to the token's rights in the table kv."
                ),
                Optional("disabled", Bool, "Present if a restore has disabled the token. Nodes reject it."),
                Required("revision", Long, "The revision at which the token was created or last changed.")
            )
            .Described("A token, without its secret.")
    );

    private static readonly Schema _newToken = Named(
        "NewToken",
        ObjectOf(
                Required("role", _role),
                Optional("on", _scopes.Between(1, TokenPut.MaxScopes)),
                Optional("expires", Timestamp, "When the token expires."),
                Optional(
                    "ttl",
                    Text,
                    "How long the token is valid, from 1s to 365d, such as 8h. Use it instead of expires."
                ),
                Optional("limits", LimitSpec.Limits),
                Optional("without", LimitSpec.Without),
                Optional("implicit", Bool, "Marks an exported etcd user without a role, which can't read the log."),
                Optional(
                    "sha256",
                    Hex(digits: 64),
                    "The SHA-256 of a secret that the caller generated from at least 32 random bytes; the "
                        + "token is then NAME.SECRET. If omitted, the node generates the secret and returns it once."
                )
            )
            .Closed()
    );

    private static readonly Schema _madeToken = Named(
        "MadeToken",
        AllOf(
            _token,
            ObjectOf(
                Optional(
                    "token",
                    Text,
                    "The token, if the node generated its secret. It is shown only once, "
                        + "and is not in the response to a retried request."
                )
            )
        )
    );

    public static EndpointSpec List() =>
        new("listTokens", "Lists all tokens, without their secrets.")
        {
            HeadId = "headListTokens",
            Parameters = RequestHeaders.OfReads,
            Responses =
            [
                new(
                    200,
                    "The tokens, by name.",
                    Body.Json(ObjectOf(Required("revision", Long), Required("items", ArrayOf(_token))))
                ),
            ],
        };

    public static EndpointSpec Get() =>
        new("getToken", "A token's rights.")
        {
            Parameters = [_name, .. RequestHeaders.OfReads],
            Responses = [new(200, "The token, without its secret.", Body.Json(_token))],
            Problems = [Absent],
        };

    public static EndpointSpec Put() =>
        new("putToken", "Creates a token, or replaces the one with this name. A replaced token is no longer valid.")
        {
            Parameters = [_name, .. RequestHeaders.OfWrites],
            Body = Body.Json(_newToken),
            Responses =
            [
                new(201, "The token was created.", Body.Json(_madeToken), ETag, WriteCount, Replayed),
                new(200, "An existing token was replaced.", Body.Json(_madeToken), ETag, WriteCount, Replayed),
            ],
            Problems = [NotSupported, DiskFull],
        };

    public static EndpointSpec Patch() =>
        new(
            "patchToken",
            "Changes a token's limits, or the parts of the API that it may not use. The secret does not change."
        )
        {
            Description = "The change also applies to the token's open feeds, watches and sockets.",
            Parameters = [_name, .. RequestHeaders.OfWrites],
            Body = Body.Json(LimitSpec.Change),
            Responses = [new(200, "The token after the change.", Body.Json(_token), Replayed)],
            Problems = [Absent, NotSupported, DiskFull],
        };

    public static EndpointSpec Enable() =>
        new("enableAccess", "Enables a token, role or issuer that a restore or a recovery has disabled.")
        {
            Parameters = [.. RequestHeaders.OfWrites],
            Body = Body.Json(ObjectOf(Required("kind", Words(Enabling.Kinds)), Required("name", Text)).Closed()),
            Responses =
            [
                new(
                    200,
                    "It is enabled.",
                    Body.Json(ObjectOf(Required("revision", Long), Required("enabled", Exactly(true)))),
                    Replayed
                ),
            ],
            Problems = [Absent, NotSupported, DiskFull],
        };

    public static EndpointSpec Delete() =>
        new("deleteToken", "Revokes a token.")
        {
            Description = "Nodes reject the token from then on.",
            Parameters = [_name, .. RequestHeaders.OfWrites],
            Responses = [new(200, "The token was revoked.", Body.Json(CommonSpec.DeletedRow), Replayed)],
            Problems = [Absent, NotSupported, DiskFull],
        };
}
