using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>
/// Describes <c>/v1/issuers</c>, the identity providers whose JWTs the cluster accepts, for the OpenAPI document.
/// </summary>
internal static class IssuerSpec
{
    private static readonly Parameter _name = InPath("name", Identifier, "The issuer's name.");

    private static readonly Schema _rule = Named(
        "IssuerRule",
        ObjectOf(
                Required("role", Words(IssuerRule.Roles)),
                Optional(
                    "on",
                    ArrayOf(Text).Between(1, IssuerRule.MaxTemplates),
                    "The rows that the role is limited to, with placeholders for claims, such as notes/{sub}/."
                ),
                Optional(
                    "when",
                    MapOf(AnyOf(Text, Number, Bool)),
                    "Claims, as JSON Pointers, each with a value that it must be or contain. "
                        + "The suffix ~word, as in scope~word, tests one word of a string."
                ),
                Optional(
                    "encode",
                    Bool,
                    "If true, placeholders accept integers, and percent-encode /, # and % in a value."
                ),
                Optional(
                    "leases",
                    Bool,
                    "If true, a rule that is limited to rows (by the field on) also allows leases, and therefore "
                        + "lock renewal."
                ),
                Optional("limits", LimitSpec.Limits),
                Optional("maxBytes", Long, "The bytes of keys and values that each of the rule's scopes may hold.")
            )
            .Closed()
    );

    // The fields that an operator specifies. Responses repeat them, and add the state of the keys.
    private static readonly Field[] _specified =
    [
        Required("issuer", Text, "The value that a JWT's iss claim must equal."),
        Required("audience", Text, "The value that a JWT's aud claim must equal or contain."),
        Optional(
            "otherAudiences",
            ArrayOf(Text).AtMost(IssuerDefinition.MaxOtherAudiences),
            "Additional audiences that are accepted."
        ),
        Optional(
            "audienceClaim",
            Text,
            "The claim that has the audience, such as client_id or azp. The default is aud."
        ),
        Optional(
            "tokenType",
            Text,
            "The required value of the JWT header typ, such as at+jwt. By default, any access or ID token is accepted."
        ),
        Optional("keys", AnyObject, "A JWKS of public keys. The nodes then fetch nothing."),
        Optional("keysUrl", Url, "Where the keys are fetched. The default is OIDC discovery."),
        Optional(
            "ca",
            Text,
            "The CA certificate that verifies the provider, as PEM. By default, the system's CAs are used."
        ),
        Optional(
            "rules",
            ArrayOf(_rule).AtMost(IssuerDefinition.MaxRules),
            "The rules that grant permissions. A JWT gets the permissions of all rules that match it."
        ),
        Optional("deny", ArrayOf(Text).AtMost(IssuerDefinition.MaxDenied), "The subjects that are denied access."),
        Optional("limits", LimitSpec.Limits),
        Optional(
            "subjectLimits",
            MapOf(LimitSpec.Limits),
            "Limits for individual subjects, which override all other limits."
        ),
    ];

    private static readonly Schema _definition = Named("IssuerDefinition", ObjectOf(_specified));

    private static readonly Schema _issuer = Named(
        "Issuer",
        ObjectOf([
                Required("name", Text),
                .. _specified,
                Required("keyIds", ArrayOf(Text), "The kid of each usable key; empty for a key without one."),
                Optional("error", Text, "Why the last fetch failed, or which keys are skipped."),
                Optional("disabled", Bool, "Present if a restore has disabled the issuer. Its JWTs are rejected."),
                Required("revision", Long, "The revision of its last change."),
            ])
            .Described("An identity provider whose JWTs the cluster accepts.")
    );

    public static EndpointSpec List() =>
        new("listIssuers", "All issuers of JWTs.")
        {
            // The operation id of the HEAD request that goes with this GET.
            HeadId = "headListIssuers",
            Parameters = RequestHeaders.OfReads,
            Responses =
            [
                new(
                    200,
                    "The issuers, by name.",
                    Body.Json(ObjectOf(Required("revision", Long), Required("items", ArrayOf(_issuer))))
                ),
            ],
        };

    public static EndpointSpec Get() =>
        new("getIssuer", "An issuer's definition, and the state of its keys.")
        {
            Parameters = [_name, .. RequestHeaders.OfReads],
            Responses = [new(200, "The issuer.", Body.Json(_issuer))],
            Problems = [Absent],
        };

    public static EndpointSpec Put() =>
        new("putIssuer", "Defines an issuer, or replaces its definition.")
        {
            Description =
                "If the keys can't be fetched, the issuer is still stored, and its field error gives the reason.",
            Parameters = [_name, .. RequestHeaders.OfWrites, RequestHeaders.IfMatch],
            Body = Body.Json(_definition),
            Responses =
            [
                new(201, "The issuer was created.", Body.Json(_issuer), ETag, WriteCount, Replayed),
                new(200, "The issuer's definition was replaced.", Body.Json(_issuer), ETag, WriteCount, Replayed),
            ],
            Problems = [Conflict, NotSupported, DiskFull],
        };

    public static EndpointSpec Delete() =>
        new("deleteIssuer", "Deletes an issuer. Its JWTs are no longer accepted.")
        {
            Parameters = [_name, .. RequestHeaders.OfWrites],
            Responses = [new(200, "The issuer was deleted.", Body.Json(CommonSpec.DeletedRow), Replayed)],
            Problems = [Absent, NotSupported, DiskFull],
        };

    public static EndpointSpec Refresh() =>
        new("refreshIssuer", "Fetches an issuer's keys now.")
        {
            Parameters =
            [
                _name,
                InQuery(
                    "throttled",
                    Bool,
                    "Reuses the result of another such request in the last 10 s. Followers send it for an unknown kid."
                ),
                .. RequestHeaders.OfLeader,
            ],
            Responses = [new(200, "The issuer has the keys that its provider lists.", Body.Json(_issuer))],
            Problems = [Absent, IssuerUnavailable],
        };
}
