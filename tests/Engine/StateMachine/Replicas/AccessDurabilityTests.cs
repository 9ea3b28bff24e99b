using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Tests.StateMachine.Replicas;

/// <summary>
/// What decides requests without a leader survives a crash, though nobody says then what is committed.
/// </summary>
public sealed class AccessDurabilityTests
{
    [Theory]
    [InlineData(SystemTables.Tokens, """{"role":"write"}""")]
    [InlineData(SystemTables.Tables, """{"key":"given","leaderless":{}}""")]
    public void A_row_and_its_removal_are_on_the_disk_once_applied(string table, string value)
    {
        using var folder = new TemporaryFolder();
        var (key, path) = ("name"u8.ToArray(), folder.Sub("rows"));
        var put = new Operation.Put(table, key, System.Text.Encoding.UTF8.GetBytes(value), SystemTables.ContentType);
        foreach (var operation in new Operation[] { put, new Operation.Delete(table, key) })
        {
            var crashing = RowStore.Open(path);
            crashing.Do(operation);
            crashing.Abandon();

            using var store = RowStore.Open(path);
            using var rows = store.Read();
            Assert.Equal(operation is Operation.Put, rows.Get(table, key, rows.Position.Revision) is not null);
        }
    }
}
