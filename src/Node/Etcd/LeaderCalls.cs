using System.Net.Sockets;
using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Etcd.Wire;
using RaftCluster.Node.Rpc;

namespace RaftCluster.Node.Etcd;

/// <summary>The way of a request that the leader alone can answer: a follower sends it on as it came, and hands the answer back.</summary>
/// <param name="api">What the node consists of.</param>
internal sealed class LeaderCalls(Http.HttpServices api)
{
    /// <summary>Stands for an answer that the leader has to give. No client ever sees it.</summary>
    public static readonly EtcdStatus AskLeader = new(StatusCode.Unavailable, "");

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(20);

    /// <summary>Answers a request here, or has the leader do it.</summary>
    /// <param name="call">The request's circumstances.</param>
    /// <param name="method">Its method, as <c>/package.Service/Method</c>.</param>
    /// <param name="request">The request.</param>
    /// <param name="answers">Reads the leader's answer.</param>
    /// <param name="here">Answers it here, with <see cref="AskLeader"/> when this node can't.</param>
    public async ValueTask<Reply> AnswerAsync<T>(
        EtcdCall call, string method, IMessage request, MessageParser<T> answers, Func<ValueTask<Reply>> here)
        where T : class, IMessage<T>
    {
        while (true)
        {
            var reply = await here();
            if (!ReferenceEquals(reply.Status, AskLeader))
            {
                return reply;
            }

            if (call.IsForwarded)
            {
                return EtcdStatus.NotLeader;
            }

            Member leader;
            try
            {
                leader = await api.Consensus.WaitForLeaderAsync(call.Deadline.Token);
                if (leader.Id != api.Options.Node)
                {
                    var (message, status) = await CallAsync(
                        leader, method, request.ToByteArray(), call.Shown, call.Deadline.LeftForLeader, call.Deadline.Token);
                    if (status != EtcdStatus.NotLeader)
                    {
                        return message is null ? status : Reply.Of(answers.ParseFrom(message.Value.Span));
                    }
                }

                await api.Consensus.WaitForChangeAsync(leader, _pause, call.Deadline.Token);
            }
            catch (OperationCanceledException)
            {
                return EtcdStatus.NoLeader;
            }
        }
    }

    /// <summary>Sends a gRPC call with one message on, as its client would.</summary>
    /// <param name="leader">Who is to answer.</param>
    /// <param name="method">The method's path.</param>
    /// <param name="message">The message.</param>
    /// <param name="shown">By what the client says who it is.</param>
    /// <param name="wait">How long the leader may take.</param>
    /// <param name="cancellation">Cancelled when the caller waits no longer.</param>
    /// <returns>The answer's message, or null with the reason.</returns>
    private async ValueTask<(ReadOnlyMemory<byte>? Message, EtcdStatus Status)> CallAsync(
        Member leader, string method, ReadOnlyMemory<byte> message, Credentials shown, TimeSpan wait, CancellationToken cancellation)
    {
        using var request = api.Forwarder.PostTo(leader, method, shown);
        request.Content = new ByteArrayContent(GrpcFrames.Frame(message.Span));
        request.Content.Headers.TryAddWithoutValidation("Content-Type", GrpcStream.ContentType);
        request.Headers.TryAddWithoutValidation("TE", "trailers");
        request.Headers.TryAddWithoutValidation(GrpcStream.Timeout, GrpcStream.ShowTimeout(wait));
        try
        {
            using var answer = await api.Forwarder.SendAsync(request, cancellation);
            var body = await answer.Content.ReadAsByteArrayAsync(cancellation);
            var status = GrpcStream.ReadStatus(answer);
            return (status == EtcdStatus.Ok ? GrpcFrames.Unframe(body) : (ReadOnlyMemory<byte>?)null, status);
        }
        catch (Exception failed) when (failed is HttpRequestException or SocketException or IOException or OperationCanceledException)
        {
            return (null, EtcdStatus.TimedOut);
        }
    }
}
