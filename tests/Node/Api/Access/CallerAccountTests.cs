using RaftCluster.Node.Api;
using RaftCluster.Tests.Client;

namespace RaftCluster.Tests.Node.Api.Access;

public sealed class CallerAccountTests
{
    private readonly VirtualTime _clock = new(jumps: false);
    private readonly CallerAccounts _accounts;

    public CallerAccountTests() => _accounts = new CallerAccounts(capacity: 30, _clock);

    [Fact]
    public void Caller_saves_up_one_second_and_no_more()
    {
        var web = CallerOf("web", requests: 5);
        Assert.Null(Send(web));

        _clock.Advance(TimeSpan.FromSeconds(30));

        Assert.Equal(5, Enumerable.Range(0, 20).Count(_ => Send(web) is null));
    }

    [Fact]
    public void Large_request_passes_once_and_Retry_After_covers_its_debt()
    {
        var web = CallerOf("web", requests: 10);
        Assert.Null(Send(web, operations: 75));

        Assert.Equal(7, Send(web)?.RetryAfterSeconds);
        _clock.Advance(TimeSpan.FromSeconds(7));
        Assert.Null(Send(web));
    }

    [Fact]
    public void Raised_limit_ends_a_debt_at_once()
    {
        Assert.Null(Send(CallerOf("web", requests: 1), operations: 1000));

        Assert.Null(Send(CallerOf("web", requests: 2)));
    }

    [Fact]
    public void Renewals_have_open_slots_of_their_own()
    {
        var web = new Caller("web", Right.Write, []) { Limits = CallerLimits.None with { Open = 2 } };

        Assert.Equal(2, Enumerable.Range(0, 9).Count(_ => _accounts.Enter(web, RequestKind.Read, out var _) is null));
        Assert.Equal(2, Enumerable.Range(0, 9).Count(_ => _accounts.Enter(web, RequestKind.Exempt, out var _) is null));
    }

    [Fact]
    public void Renewals_have_a_balance_of_their_own()
    {
        var web = CallerOf("web", requests: 5);
        Assert.Null(Send(web, operations: 1000));

        Assert.Equal(
            200,
            Enumerable.Range(0, 999).Count(_ => _accounts.Enter(web, RequestKind.Exempt, out var _) is null)
        );
    }

    [Fact]
    public void Report_has_the_busiest_twenty_of_the_last_minute()
    {
        Send(CallerOf("early"), operations: 1000);
        _clock.Advance(TimeSpan.FromSeconds(40));
        for (var number = 1; number <= 25; number++)
        {
            Send(CallerOf($"c{number}"), operations: number);
        }

        Assert.Equal("early", _accounts.Busiest().First().Name);
        _clock.Advance(TimeSpan.FromSeconds(20));
        Assert.Equal(Enumerable.Range(6, 20).Reverse(), _accounts.Busiest().Select(one => (int)one.Usage.Requests));
    }

    [Fact]
    public void Full_table_keeps_debts_and_new_users_of_an_issuer_share()
    {
        for (var number = 0; number < 30; number++)
        {
            Assert.Null(Send(UserOf(number), operations: 10));
        }

        _clock.Advance(TimeSpan.FromSeconds(2));
        Assert.Null(Send(UserOf(30), operations: 10));
        Assert.Contains("shop:*", Send(UserOf(31))?.Detail, StringComparison.Ordinal);
        Assert.NotNull(Send(UserOf(0)));
        Assert.Null(Send(CallerOf("token", requests: 1)));

        // Accounts whose balance is full again make room.
        _clock.Advance(TimeSpan.FromSeconds(10));
        Assert.Null(Send(UserOf(32), operations: 10));
        Assert.Null(Send(UserOf(33)));

        static Caller UserOf(int number) => CallerOf($"shop:{number}", requests: 1) with { Issuer = "shop" };
    }

    private static Caller CallerOf(string name, long? requests = null) =>
        new(name, Right.Write, []) { Limits = CallerLimits.None with { Requests = requests } };

    private Problem? Send(Caller caller, int operations = 1)
    {
        var rejection = _accounts.Enter(caller, RequestKind.Write, out var account);
        account?.ChargeOperations(operations);
        account?.Leave();
        return rejection;
    }
}
