using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Http;

namespace RaftCluster.Node.Features.Devices;

/// <summary><c>POST /v1/uploads</c>: applies the writes that a device made offline.</summary>
internal static class PostUpload
{
    /// <summary>Handles the request.</summary>
    public static async ValueTask AnswerAsync(Call call)
    {
        if ((call.Query.RefuseRest() ?? RefuseHeaders(call.Options)) is { } wrong)
        {
            await call.RefuseAsync(wrong);
            return;
        }

        var (problem, request) = await JsonRequest.ReadAsync(call, RequestBody.Longest, JsonRequest.Types);
        using (request)
        {
            if (request is null)
            {
                await call.RefuseAsync(problem!);
            }
            else if (UploadInput.Read(request.Json, request.Body, out var input) is { } fault)
            {
                await call.RefuseAsync(Refusals.OfInput(fault));
            }
            else
            {
                await WritePath.RunAsync(call, new UploadWrite(input), request.Body);
            }
        }
    }

    /// <summary>Responds with the writes that were rejected.</summary>
    public static ValueTask ShowAsync(Call call, Uploaded upload)
    {
        call.SetHeaders(StatusCodes.Status200OK, upload.Revision);
        return call.EndJsonAsync(json =>
        {
            json.WriteNumber("revision", upload.Revision);
            json.WriteStartArray("refused");
            foreach (var refusal in upload.Refusals)
            {
                var write = upload.Writes[refusal.Write];
                json.WriteStartObject();
                json.WriteString("id", write.Id);
                json.WriteString("code", HttpCodes.Text(UploadWrite.CodeOf(refusal.Kind)).Code);
                json.WriteString("table", write.Rows[refusal.Row].Table);
                json.WriteString("key", write.Rows[refusal.Row].Key);
                json.WriteStartArray("columns");
                foreach (var column in refusal.Columns)
                {
                    json.WriteStringValue(column);
                }

                json.WriteEndArray();
                if (refusal.Detail.Length > 0)
                {
                    json.WriteString("detail", refusal.Detail);
                }

                json.WriteEndObject();
            }

            json.WriteEndArray();
        });
    }

    /// <summary>Rejects the headers that make no sense for devices.</summary>
    public static Problem? RefuseHeaders(RequestOptions options)
    {
        if (options.Condition is { } header)
        {
            return Problem.Malformed(header, $"{header} is about one row; each row of an upload has its base");
        }

        return options.Durability == Durability.Leader
            ? Problem.Malformed(
                HeaderNames.Durability, "Raft-Durability can't be leader: an upload is answered once it is decided")
            : null;
    }
}
