using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Http.Access;

/// <summary>
/// <c>PATCH /v1/tokens/{name}</c>: changes a token's <c>limits</c>, and <c>without</c>, the list of the parts of the
/// API that it may not use.
/// </summary>
internal static class TokenPatch
{
    private const int MaxBodyLength = 4 << 10;

    private static readonly string[] _types = ["application/merge-patch+json", .. JsonRequest.Types];

    public static async ValueTask RespondAsync(Call call)
    {
        var problem =
            TokenPath.Read(call, out var name) ?? call.Query.RejectUnknown() ?? TokenPath.RejectOptions(call.Options);
        using var request = await JsonRequest.ReadOrRejectAsync(call, problem, MaxBodyLength, _types);
        if (request is not null)
        {
            await (
                Check(request.Json) is { } rejection
                    ? call.RejectAsync(rejection)
                    : WritePath.RunAsync(
                        call,
                        new TokenChange(name, JsonText.Write(request.Json.WriteTo)),
                        request.Body
                    )
            );
        }
    }

    /// <summary>
    /// Validates the patch: reading its members records their errors in the reader, and <c>End</c> adds one for any
    /// other member. Returns null if it is valid.
    /// </summary>
    private static Problem? Check(JsonElement patch)
    {
        var reader = new ObjectReader(patch);
        _ = CallerLimits.Read(reader);
        _ = Capabilities.ReadWithout(reader);
        reader.End();
        return reader.Fault is { } fault ? Rejections.OfInput(fault) : null;
    }
}
