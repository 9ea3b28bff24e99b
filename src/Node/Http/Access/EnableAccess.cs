using System.Text;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Http.Access;

/// <summary><c>POST /v1/enable</c>: enables a token, role or issuer that a restore has disabled.</summary>
internal static class EnableAccess
{
    private const int MaxBodyLength = 4 << 10;

    public static async ValueTask RespondAsync(Call call)
    {
        var problem = call.Query.RejectUnknown() ?? TokenPath.RejectOptions(call.Options);
        using var request = await JsonRequest.ReadOrRejectAsync(call, problem, MaxBodyLength);
        if (request is not null)
        {
            await (
                Read(request.Json, out var write) is { } fault
                    ? call.RejectAsync(Rejections.OfInput(fault))
                    : WritePath.RunAsync(call, write, request.Body)
            );
        }
    }

    private static ValidationError? Read(JsonElement json, out Enabling write)
    {
        var reader = new ObjectReader(json);
        var (kind, name) = (reader.Text("kind") ?? "", reader.Text("name") ?? "");
        if (!Enabling.Kinds.Contains(kind))
        {
            reader.Fail("kind", $"must be one of {string.Join(", ", Enabling.Kinds)}");
        }
        else if (Encoding.UTF8.GetByteCount(name) is 0 or > RoleRow.MaxNameLength)
        {
            reader.Fail("name", $"must have 1 to {RoleRow.MaxNameLength} bytes");
        }

        reader.End();
        write = new Enabling(kind, name);
        return reader.Fault;
    }
}
