using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http.OpenApi;

/// <summary>
/// Generates the OpenAPI document. The build runs this too, so a description that does not fit its route fails the
/// build. A <see cref="Map"/> is a JSON object that omits the members whose value is null.
/// </summary>
internal static class OpenApiDocument
{
    private static readonly string _introduction =
        "A replicated row store. Any node accepts any request: a follower forwards a write to the leader, and "
        + "serves a read itself once its local replica is fresh enough.\n\n"
        + "Every request header that begins with Raft or Idempotency, and If-Match, If-None-Match and "
        + "Last-Event-ID, may also be a query parameter: the name in lower case, without Raft-. "
        + "The header Last-Event-ID overrides its parameter. Any other option given in both ways, an "
        + "unknown value, a parameter that the resource does not have, or a Raft- header that is unknown gets a "
        + "400 response that names the field. In query parameters + is a space.\n\n"
        + "Any request may carry traceparent and tracestate (W3C Trace Context). Traces and the audit log record "
        + "User-Agent. A body with a Content-Encoding other than identity gets 415. Where no token is needed, "
        + "Host, X-Forwarded-Host, Origin and the Sec-Fetch- headers decide whether a request comes from a "
        + "foreign web page, which gets 403. Raft-Forwarded-By and Raft-Caller are only for nodes.\n\n"
        + "The response to a forwarded request carries the leader's headers, but Raft-Node and Raft-Role "
        + "describe the node that the client talks to.\n\n"
        + "A request that is not valid HTTP (a malformed request line or header, NUL in the path) gets 400, 414 "
        + "or 431 from the underlying web server, without a body. A URL of more than "
        + $"{Dispatcher.MaxUrlLength:N0} bytes also gets 414.";

    public static byte[] Generate(IEnumerable<Route> routes)
    {
        var ids = new HashSet<string>();
        var document = new Map
        {
            ["openapi"] = "3.1.0",
            ["info"] = new Map
            {
                ["title"] = "RaftCluster",
                ["version"] = "1",
                ["description"] = _introduction,
                ["license"] = new Map { ["name"] = "MIT", ["identifier"] = "MIT" },
            },
            ["servers"] = new Map[] { new() { ["url"] = "/" } },
            // Alternatives: a token, or none. In OpenAPI, an empty object means no authentication.
            ["security"] = new Map[]
            {
                new() { ["token"] = Array.Empty<string>() },
                [],
            },
            ["paths"] = Map.Of(routes, route => route.Path, route => DescribePath(route, ids)),
        };
        var token = new Map
        {
            ["type"] = "http",
            ["scheme"] = "bearer",
            ["description"] =
                "A token, where nodes were started with --admin-token-file. Otherwise no token is needed.",
        };
        return DocumentWriter.Write(document, new() { ["securitySchemes"] = new Map { ["token"] = token } });
    }

    /// <summary>
    /// Describes all methods of a route. <paramref name="ids"/> collects the operation ids, which must be unique.
    /// </summary>
    private static Map DescribePath(Route route, HashSet<string> ids)
    {
        var placeholders = route.Path.Split('/').Where(part => part.StartsWith('{')).Select(part => part[1..^1]);
        var path = new Map();
        foreach (var verb in route.Verbs)
        {
            var spec = verb.IsHead ? ForHead(verb.Describe()) : verb.Describe();
            var inPath = Array.FindAll(spec.Parameters, parameter => parameter.IsInPath);
            string? fault = null;
            if (!ids.Add(spec.Id))
            {
                fault = $"the id {spec.Id} is taken";
            }
            else if (!placeholders.SequenceEqual(inPath.Select(parameter => parameter.Name)))
            {
                fault = "its InPath parameters are not those of the path";
            }
            else if (
                spec.Parameters.DistinctBy(parameter => $"{parameter.Location} {parameter.Name}").Count()
                < spec.Parameters.Length
            )
            {
                fault = "a parameter is declared twice";
            }

            if (fault is not null)
            {
                throw new InvalidOperationException($"{verb.Verb} {route.Path}: {fault}");
            }

            path["parameters"] = inPath.Length == 0 ? null : Array.ConvertAll(inPath, parameter => parameter.ToMap());
            path.Add(verb.Verb.ToLowerInvariant(), DescribeVerb(route, verb, spec));
        }

        return path;
    }

    private static EndpointSpec ForHead(EndpointSpec get) =>
        get with
        {
            Id = get.HeadId,
            Summary = $"{get.Summary} Returns only the headers.",
            Responses = Array.FindAll(get.Responses, response => !response.IsOfGetOnly),
        };

    private static Map DescribeVerb(Route route, RouteVerb verb, EndpointSpec spec)
    {
        var right = verb.IsHead || HttpMethods.IsGet(verb.Verb) ? route.RightToRead : route.RightToWrite;
        List<Response> responses = [.. spec.Responses, .. ProblemSpec.Responses(ProblemsOf(verb, spec, right))];
        // With that header a client can request a redirect to the leader instead of forwarding.
        if (spec.Parameters.Contains(RequestHeaders.Forward))
        {
            responses.Add(CommonSpec.Redirect);
        }

        return new()
        {
            ["operationId"] = spec.Id,
            ["summary"] = spec.Summary,
            ["description"] =
                right == Right.None
                    ? spec.Description
                    : $"{spec.Description}\n\n{DescribeRight(route, right)}".TrimStart(),
            ["security"] = right == Right.None ? new Map[] { [] } : null,
            ["parameters"] = spec
                .Parameters.Where(parameter => !parameter.IsInPath)
                .Select(parameter => parameter.ToMap())
                .ToArray(),
            ["requestBody"] = spec.Body?.ToMap(),
            ["responses"] = Map.Of(
                responses.OrderBy(response => response.Status),
                response => $"{response.Status}",
                response => response.ToMap(verb.IsHead)
            ),
        };
    }

    private static string DescribeRight(Route route, Right right) =>
        (
            right == Permissions.Identify
                ? "Any valid token is accepted."
                : $"A token needs at least the role {Rights.Text(right)}."
        ) + (route.ForSites is null ? "" : " A site's token is valid for the tables that are shared with that site.");

    /// <summary>
    /// The errors that an endpoint can return: the common ones, its own, and those of its parameters.
    /// </summary>
    private static HashSet<ProblemCode> ProblemsOf(RouteVerb verb, EndpointSpec spec, Right right)
    {
        HashSet<ProblemCode> problems =
        [
            ProblemCode.Malformed,
            ProblemCode.ForeignOrigin,
            ProblemCode.MethodNotAllowed,
            ProblemCode.Internal,
            .. spec.Problems,
            .. spec.Parameters.SelectMany(parameter => parameter.Problems),
        ];
        if (right != Right.None)
        {
            problems.UnionWith([ProblemCode.Unauthenticated, ProblemCode.Forbidden, ProblemCode.RateLimited]);
        }

        if (spec.Body is not null)
        {
            problems.UnionWith([ProblemCode.RequestTimeout, ProblemCode.TooLarge, ProblemCode.UnsupportedMediaType]);
        }

        // Only a handler whose requests go to the audit log has a name there.
        if (Audited.NameOf(verb.Handler) is not null)
        {
            problems.Add(ProblemCode.AuditFailed);
        }

        return problems;
    }
}
