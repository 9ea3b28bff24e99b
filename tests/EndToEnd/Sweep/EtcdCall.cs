using System.Collections;
using System.Net;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.Tests.Node.Features.Etcd;

namespace RaftCluster.Tests.EndToEnd.Sweep;

/// <summary>A gRPC method of etcd.</summary>
internal sealed class EtcdCall : Call
{
    private readonly string _path;
    private readonly MessageDescriptor? _response;

    /// <param name="name">Such as <c>KV/Put</c>, or <c>KV/Compact:Compaction</c> to name the message.</param>
    public EtcdCall(string name)
    {
        var words = name.Split('/', ':');
        Request = Find(words[^1], "Request")!;
        _response = Find(words[1], "Response");
        _path = $"/{Request.File.Package}.{words[0]}/{words[1]}";
        Shape.Members["body"] = Shape.Of(Request);

        MessageDescriptor? Find(string method, string kind) =>
            Messages.Find(message => message.Name == method + kind || message.Name == words[0] + method + kind);
    }

    public static List<MessageDescriptor> Messages { get; } =
    [
        .. typeof(PutRequest)
            .Assembly.GetTypes()
            .Select(type => type.GetProperty(nameof(PutRequest.Descriptor))?.GetValue(null))
            .OfType<MessageDescriptor>(),
    ];

    public MessageDescriptor Request { get; }

    public override HttpRequestMessage Encode(string node, JsonObject request) =>
        new(HttpMethod.Post, node + _path)
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent(GrpcFrames.Frame(MessageOf(Request, request["body"]).ToByteArray()))
            {
                Headers = { ContentType = new(GrpcStream.ContentType) },
            },
        };

    public override Reply Decode(HttpResponseMessage response, byte[]? body)
    {
        var status = body is null ? EtcdStatus.Ok : GrpcStream.ReadStatus(response);
        var message = _response?.Parser.ParseFrom(EtcdClient.Unframe(body).Span);
        return new Reply(
            status == EtcdStatus.Ok,
            $"{status.Code} {status.Text}",
            Parse(message?.ToString() ?? "null"),
            IsFault: status.Code == StatusCode.Internal || !response.IsSuccessStatusCode
        );
    }

    private static IMessage MessageOf(MessageDescriptor descriptor, JsonNode? json)
    {
        var message = descriptor.Parser.ParseFrom([]);
        foreach (var (name, value) in json as JsonObject ?? [])
        {
            var field = descriptor.FindFieldByName(name);
            if (field is { IsRepeated: false })
            {
                field.Accessor.SetValue(message, ValueOf(field, value));
            }
            else if (field is not null && value is JsonArray items)
            {
                items.ToList().ForEach(item => ((IList)field.Accessor.GetValue(message)).Add(ValueOf(field, item)));
            }
        }

        return message;
    }

    private static object ValueOf(FieldDescriptor field, JsonNode? value)
    {
        return field.FieldType switch
        {
            FieldType.Message => MessageOf(field.MessageType, value),
            FieldType.Bytes => ByteString.CopyFrom(BytesOf(value)),
            FieldType.String => TextOf(value),
            FieldType.Bool => TextOf(value) == "true",
            FieldType.Enum => Enum.ToObject(field.EnumType.ClrType, (int)Integer()),
            FieldType.UInt64 => (ulong)Integer(),
            _ => Integer(),
        };

        long Integer() => Int128.TryParse(TextOf(value), out var number) ? long.CreateTruncating(number) : 0;
    }
}
