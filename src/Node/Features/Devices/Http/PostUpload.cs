using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Http;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Devices;

/// <summary><c>POST /v1/uploads</c>: applies the writes that a device made offline.</summary>
internal static class PostUpload
{
    public static async ValueTask RespondAsync(Call call)
    {
        var problem = call.Query.RejectUnknown() ?? RejectHeaders(call.Options);
        using var request = await JsonRequest.ReadOrRejectAsync(call, problem, RequestBody.MaxLength);
        if (request is null)
        {
            return;
        }

        if (UploadInput.Read(request.Json, request.Body, out var input) is { } fault)
        {
            await call.RejectAsync(Rejections.OfInput(fault));
            return;
        }

        // Each row counts as one request toward the caller's rate limit, if it has one.
        call.Account?.ChargeOperations(input.Writes.Sum(static write => write.Rows.Length));
        foreach (var row in input.Writes.SelectMany(static write => write.Rows))
        {
            call.Touch(row, static each => TouchedKeys.Row(each.Table, each.Key, writes: true));
        }

        await WritePath.RunAsync(call, new UploadWrite(input), request.Body);
    }

    /// <summary>Responds with the writes that were rejected.</summary>
    public static ValueTask WriteResponseAsync(Call call, Uploaded upload)
    {
        call.SetHeaders(StatusCodes.Status200OK, upload.Revision);
        return call.EndJsonAsync(UploadResultBody.Of(upload), UploadJson.Default.UploadResultBody);
    }

    /// <summary>Rejects the durability <c>leader</c>, which makes no sense for devices.</summary>
    public static Problem? RejectHeaders(RequestOptions options) =>
        options.Durability == Durability.Leader
            ? Problem.Malformed(
                HeaderNames.Durability,
                "Raft-Durability can't be leader: an upload's response is sent only after it is committed"
            )
            : null;
}
