using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Tests.StateMachine;

public sealed class DirectWritesTests
{
    [Fact]
    public void Commands_lead_to_the_same_state_and_answers_as_their_operations()
    {
        using TemporaryFolder first = new(),
            second = new();
        using RowStore direct = RowStore.Open(first.Path),
            general = RowStore.Open(second.Path);
        var random = new Random(24);
        for (var step = 0; step < 1_000; step++)
        {
            var key = $"{random.Next(20):00}";
            if (step % 10 == 0)
            {
                var leased = new Operation.Put(
                    Entries.Table,
                    Entries.Bytes(key),
                    default,
                    null,
                    new LeaseChoice(0, 1_000)
                );
                direct.Do(leased);
                general.Do(leased);
                continue;
            }

            var (kind, command) = random.Next(10) switch
            {
                0 => (CommandKind.DeleteRange, Entries.DeleteRange(key, $"{random.Next(20):00}")),
                < 4 => (CommandKind.Delete, Entries.Delete(key)),
                _ => (CommandKind.Put, Entries.Put(key, $"{step}", contentType: step % 2 == 0 ? null : "text/plain")),
            };
            var done = Assert.IsType<Outcome.Transacted>(general.Do(command.ToOperation()));

            Assert.Equal(
                Command.OutcomeOf(kind, done.Revision, Command.CountOf(done.Results[0])),
                Assert.Single(direct.Do(command))
            );
            Assert.Equal(general.Applied, direct.Applied);
        }
    }
}
