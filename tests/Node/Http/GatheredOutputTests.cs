using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using RaftCluster.Node.Http.Listening;

namespace RaftCluster.Tests.Node.Http;

public sealed class GatheredOutputTests
{
    private readonly Pipe _socket = new();

    [Fact]
    public async Task All_answers_are_sent_in_order_before_the_connection_ends()
    {
        var answers = new byte[1 << 20];
        new Random(1).NextBytes(answers);
        using var received = new MemoryStream();
        var receiving = _socket.Reader.CopyToAsync(received, TestContext.Current.CancellationToken);

        await ServeAsync(async connection =>
        {
            foreach (var answer in answers.Chunk(333))
            {
                await connection.Transport.Output.WriteAsync(answer);
            }
        });
        await _socket.Writer.CompleteAsync();
        await receiving;

        Assert.Equal(answers, received.ToArray());
    }

    [Fact]
    public Task A_client_that_takes_nothing_holds_the_server_back_until_it_is_gone() =>
        ServeAsync(async connection =>
        {
            await connection.Transport.Output.WriteAsync(new byte[1 << 20]);
            var held = connection.Transport.Output.WriteAsync(new byte[1 << 20]).AsTask();
            Assert.False(held.IsCompleted);

            await _socket.Reader.CompleteAsync();

            Assert.True((await held).IsCompleted);
        });

    private async Task ServeAsync(ConnectionDelegate server)
    {
        await using var connection = new DefaultConnectionContext
        {
            Transport = new DuplexPipe(new Pipe().Reader, _socket.Writer),
        };
        await GatheredOutput.Before(server)(connection);
    }
}
