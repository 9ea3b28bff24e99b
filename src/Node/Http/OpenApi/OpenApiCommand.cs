namespace RaftCluster.Node.Http.OpenApi;

/// <summary><c>raftcluster-node openapi</c>: prints the document without a running node.</summary>
internal static class OpenApiCommand
{
    public static int Run(ReadOnlySpan<string> arguments, IEnumerable<Route> routes, Stream output, TextWriter error)
    {
        if (arguments is ["--help" or "-h"])
        {
            output.Write(
                "raftcluster-node openapi: prints the HTTP API as OpenAPI 3.1\n\n"u8
                    + "Usage: raftcluster-node openapi > openapi.json\n"u8
            );
            return ExitCode.Ok;
        }

        if (!arguments.IsEmpty)
        {
            error.WriteLine(
                $"raftcluster-node: openapi prints to standard output, and takes no argument such as '{arguments[0]}'"
            );
            return ExitCode.Usage;
        }

        try
        {
            output.Write(OpenApiDocument.Generate(routes));
            return ExitCode.Ok;
        }
        catch (Exception fault) when (fault.GetBaseException() is InvalidOperationException or IOException)
        {
            // The build shows a line of this form as its own error.
            error.WriteLine($"raftcluster-node: error: {fault.GetBaseException().Message}");
            return ExitCode.Internal;
        }
    }
}
