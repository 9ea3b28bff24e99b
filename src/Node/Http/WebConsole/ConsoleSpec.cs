using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.WebConsole;

/// <summary>Describes the web console's endpoints, below <c>/ui</c>, for the OpenAPI document.</summary>
internal static class ConsoleSpec
{
    public static EndpointSpec GetPage() =>
        new("getConsole", "The web console of this node.")
        {
            Parameters = [RequestHeaders.IfNoneMatch, .. RequestHeaders.OfNode],
            Responses = [new(200, "The page.", Body.Of(Text, "text/html"), ETag), CommonSpec.NotModified],
        };

    public static EndpointSpec GetFile() =>
        new("getConsoleFile", "A file of the web console.")
        {
            Parameters =
            [
                InPath("file", Text, "The file name, as referenced by the console's page."),
                RequestHeaders.IfNoneMatch,
                .. RequestHeaders.OfNode,
            ],
            Responses =
            [
                new(200, "The file.", Body.Of(Text, "text/html", "text/javascript", "text/css", "image/svg+xml"), ETag),
                CommonSpec.NotModified,
            ],
            Problems = [NoSuchResource],
        };
}
