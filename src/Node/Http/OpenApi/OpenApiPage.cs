namespace RaftCluster.Node.Http.OpenApi;

/// <summary><c>GET /openapi.json</c>: serves the OpenAPI document.</summary>
internal static class OpenApiPage
{
    // The document is generated at the first request, which keeps startup fast. That runs on another thread, because
    // the request's thread may serve other connections too.
    private static Task<byte[]>? _document;
    private static object? _documentLock;

    public static async ValueTask RespondAsync(Call call)
    {
        if (call.Query.RejectUnknown() is { } problem)
        {
            await call.RejectAsync(problem);
            return;
        }

        var document = await LazyInitializer.EnsureInitialized(
            ref _document,
            ref _documentLock,
            () => Task.Run(() => OpenApiDocument.Generate(Routes.With(call.Api.Features)))
        );
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        call.Response.ContentType = "application/json";
        await call.EndAsync(document);
    }

    public static EndpointSpec Describe() =>
        new("getOpenApi", "This document.") { Responses = [new(200, "OpenAPI 3.1.", Body.Json(Schema.AnyObject))] };
}
