using System.Globalization;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Node.Http.Rows;

/// <summary>A node refuses writes whose keys it could not remove within its memory.</summary>
public sealed class RemovalMemoryTests : IAsyncLifetime
{
    private const int Rows = 20;

    private TestNode _node = null!;
    private string _lease = null!;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        _node.Services.WriteMemoryLimits.MaxKeyBytes = Rows * RemovalMemory.OfLeasedRow(3);
        await _node.SendAsync("PUT", "/v1/tables/t", "{}");
        _lease = (await _node.SendAsync("POST", "/v1/leases", """{"ttl":"1h"}""")).Json.GetProperty("id").ToString();
        for (var row = 0; row < Rows; row++)
        {
            Assert.Equal(
                201,
                (await _node.SendAsync("PUT", $"/v1/tables/t/rows/a{row:d2}?lease={_lease}", "{}")).Status
            );
        }
    }

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Theory]
    [InlineData("DELETE", "/v1/tables/t/rows?all=true", null)]
    [InlineData("DELETE", "/v1/tables/t", null)]
    [InlineData(
        "POST",
        "/v1/txn",
        """{"then":[{"op":"deleteRange","table":"t","prefix":"a"},{"op":"add","key":"n"}]}"""
    )]
    public async Task Removal_of_too_many_keys_is_rejected_and_goes_in_parts(string verb, string target, string? body)
    {
        await _node.SendAsync("PUT", "/v1/tables/t/rows/a99?ttl=1h", "{}");
        var before = _node.Store.Applied.Revision;

        var refused = await _node.SendAsync(verb, target, body);

        Assert.Equal((413, "too-large", "not-applied"), (refused.Status, refused.Code, refused.Outcome));
        Assert.Equal(before, _node.Store.Applied.Revision);
        Assert.Equal(200, (await _node.SendAsync("DELETE", "/v1/tables/t/rows?prefix=a0")).Status);
        Assert.Equal(200, (await _node.SendAsync(verb, target, body)).Status);
    }

    [Fact]
    public async Task Long_keys_are_rejected_while_the_files_keys_fill_their_budget()
    {
        var key = new string('k', 4000);
        _node.Services.WriteMemoryLimits.LongKeys.MaxBytes = key.Length;
        Assert.Equal(201, (await _node.SendAsync("PUT", $"/v1/kv/{key}1", "v")).Status);
        _node.Store.Flush();

        var put = await _node.SendAsync("PUT", $"/v1/kv/{key}2", "v");
        var transaction = await _node.SendAsync("POST", "/v1/txn", $$"""{"then":[{"op":"add","key":"{{key}}3"}]}""");

        Assert.Equal((413, "too-large", "not-applied"), (put.Status, put.Code, put.Outcome));
        Assert.Equal((413, "too-large"), (transaction.Status, transaction.Code));
        Assert.Equal(201, (await _node.SendAsync("PUT", "/v1/kv/short", key)).Status);
        Assert.Equal(200, (await _node.SendAsync("DELETE", $"/v1/kv/{key}1")).Status);
    }

    [Fact]
    public async Task Item_of_a_batch_is_held_to_the_same_budget()
    {
        await _node.SendAsync("PUT", "/v1/tables/t/rows/a99?ttl=1h", "{}");
        var before = _node.Store.Applied.Revision;

        var answer = await _node.SendAsync(
            "POST",
            "/v1/batch",
            """{"items":[{"then":[{"op":"deleteRange","table":"t","prefix":"a"}]}]}"""
        );

        Assert.Contains("too-large", answer.Text, StringComparison.Ordinal);
        Assert.Equal(before, _node.Store.Applied.Revision);
    }

    [Fact]
    public async Task Large_removals_of_a_batch_get_an_entry_each_in_their_order()
    {
        var before = _node.Store.Applied.Index;

        var answer = await _node.SendAsync(
            "POST",
            "/v1/batch",
            """
            {"items":[
              {"op":"put","table":"t","key":"a0x","value":{}},
              {"then":[{"op":"deleteRange","table":"t","prefix":"a0"}]},
              {"then":[{"op":"deleteRange","table":"t","prefix":"a1"}]},
              {"op":"put","table":"t","key":"a1x","value":{}}]}
            """
        );

        Assert.Equal(200, answer.Status);
        Assert.InRange(_node.Store.Applied.Index - before, 4, long.MaxValue);
        Assert.Equal(404, (await _node.SendAsync("GET", "/v1/tables/t/rows/a0x")).Status);
        Assert.Equal(200, (await _node.SendAsync("GET", "/v1/tables/t/rows/a1x")).Status);
    }

    [Fact]
    public async Task Lease_that_concurrent_puts_have_overfilled_ends_in_one_revision()
    {
        _node.Services.WriteMemoryLimits.MaxKeyBytes -= RemovalMemory.OfLeasedRow(3);
        var before = _node.Store.Applied.Revision;

        var answer = await _node.SendAsync("DELETE", $"/v1/leases/{_lease}");

        Assert.Equal((200, before + 1), (answer.Status, _node.Store.Applied.Revision));
    }

    [Theory]
    [InlineData("DELETE", "/v1/leases/LEASE", null)]
    [InlineData("POST", "/v3/lease/revoke", """{"ID":LEASE}""")]
    public async Task Lease_beyond_the_budget_is_revoked_in_steps(string verb, string target, string? body)
    {
        _node.Services.WriteMemoryLimits.MaxKeyBytes = Rows / 4 * RemovalMemory.OfLeasedRow(3);
        var before = _node.Store.Applied.Revision;

        var answer = await _node.SendAsync(
            verb,
            target.Replace("LEASE", _lease, StringComparison.Ordinal),
            body?.Replace("LEASE", _lease, StringComparison.Ordinal)
        );

        Assert.Equal((200, before + 4), (answer.Status, _node.Store.Applied.Revision));
        Assert.Equal(Rows, answer.Json.TryGetProperty("count", out var count) ? count.GetInt32() : Rows);
        Assert.Empty((await _node.SendAsync("GET", "/v1/tables/t/rows")).Json.GetProperty("items").EnumerateArray());
        Assert.Equal(404, (await _node.SendAsync("GET", $"/v1/leases/{_lease}")).Status);
    }

    [Fact]
    public async Task Revoke_with_a_stale_fence_takes_no_step()
    {
        _node.Services.WriteMemoryLimits.MaxKeyBytes = Rows / 4 * RemovalMemory.OfLeasedRow(3);
        var before = _node.Store.Applied.Revision;

        var answer = await _node.SendAsync("DELETE", $"/v1/leases/{_lease}", null, "Raft-Fence: jobs;1");

        Assert.Equal(("fenced", before), (answer.Code, _node.Store.Applied.Revision));
    }

    [Fact]
    public void Ranges_and_ends_of_leases_are_large_by_their_keys()
    {
        var lease = long.Parse(_lease, CultureInfo.InvariantCulture);

        Assert.True(IsLarge(new Operation.EndLeases([lease], Term: 0)));
        Assert.False(IsLarge(new Operation.EndLeases([lease + 1], Term: 0)));
        Assert.True(IsLarge(new Operation.DeleteRange("t", "a"u8.ToArray(), "b"u8.ToArray())));
        Assert.False(IsLarge(new Operation.DeleteRange("t", "b"u8.ToArray(), "c"u8.ToArray())));

        bool IsLarge(Operation operation) =>
            _node.Services.WriteMemoryLimits.IsLarge(
                _node.Store,
                EntryCodec.EncodeTransaction(Transaction.Of(operation))
            );
    }

    [Theory]
    [InlineData("PUT", "/v1/kv/b?lease=LEASE", "v")]
    [InlineData("POST", "/v1/tables/kv/rows?lease=LEASE", "v")]
    [InlineData("PUT", "/v1/tables/t/rows/b?lease=LEASE", "{}")]
    [InlineData("POST", "/v1/tables/t/rows?lease=LEASE", "{}")]
    [InlineData("POST", "/v1/txn", """{"then":[{"op":"put","key":"b","value":"v","lease":LEASE}]}""")]
    [InlineData("POST", "/v1/batch", """{"items":[{"op":"put","key":"b","value":"v","lease":LEASE}]}""")]
    [InlineData("POST", "/v3/kv/put", """{"key":"Yg==","lease":LEASE}""")]
    public async Task Full_lease_takes_new_values_and_a_new_row_when_others_have_left(
        string verb,
        string target,
        string body
    )
    {
        var before = _node.Store.Applied.Revision;

        Assert.Contains("on another lease", (await PutAsync()).Text, StringComparison.Ordinal);
        Assert.Equal(before, _node.Store.Applied.Revision);
        Assert.Equal(200, (await _node.SendAsync("PUT", $"/v1/tables/t/rows/a00?lease={_lease}", "{}")).Status);

        before = (await _node.SendAsync("DELETE", "/v1/tables/t/rows?prefix=a0")).Revision;
        await PutAsync();
        Assert.Equal(before + 1, _node.Store.Applied.Revision);

        Task<Answer> PutAsync() =>
            _node.SendAsync(
                verb,
                target.Replace("LEASE", _lease, StringComparison.Ordinal),
                body.Replace("LEASE", _lease, StringComparison.Ordinal)
            );
    }
}
