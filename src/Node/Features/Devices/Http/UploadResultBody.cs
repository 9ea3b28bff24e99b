using System.Text;
using System.Text.Json.Serialization;
using RaftCluster.Node.Http;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Devices;

/// <summary>The JSON response to a device's upload of offline writes. It lists only the rejected writes.</summary>
[Described(Name = "UploadResult")]
internal sealed record UploadResultBody(long Revision, RejectedWriteBody[] Refused)
{
    public static UploadResultBody Of(Uploaded upload) =>
        new(
            upload.Revision,
            [.. upload.Rejections.Select(rejection => RejectedWriteBody.Of(upload.Writes[rejection.Write], rejection))]
        );
}

/// <summary>A rejected write, under the id that the device gave it, with the row that caused the rejection.</summary>
internal sealed record RejectedWriteBody(
    string Id,
    [Described(Words = typeof(RejectionKind))] string Code,
    string Table,
    [Described("The write's first row that was rejected.")] string Key,
    [Described("With conflict: the columns that another writer has changed.")] string[] Columns,
    string? Detail
)
{
    public static RejectedWriteBody Of(UploadWriteInput write, UploadRejection rejection) =>
        new(
            write.Id,
            HttpCodes.Text(UploadWrite.CodeOf(rejection.Kind)).Code,
            write.Rows[rejection.Row].Table,
            Encoding.UTF8.GetString(write.Rows[rejection.Row].Key),
            [.. rejection.Columns],
            rejection.Detail.Length > 0 ? rejection.Detail : null
        );
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(UploadResultBody))]
internal sealed partial class UploadJson : JsonSerializerContext;
